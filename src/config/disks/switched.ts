/**
 * An instance is "switched" when its primary storage has failed and its guest uses only the secondary
 * replicas (docs/internals/mirror.md, "The switch to the secondary"). It is the only state in which the
 * replicas of the owner (the primary node) are not in sync, and it ends with the next change of owner.
 */

import { usesDiskGate } from '../disk-templates.ts';
import type { DiskMirror, Instance, Node } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

type Reader = Pick<TableReader, 'get'>;

export const switch_level = 6;

export function isSwitched(mirror: DiskMirror | undefined, owner_node: string): boolean {
  return mirror?.own_failed === true && !mirror.in_sync.includes(owner_node);
}

/**
 * The UUID of the secondary node if the instance is switched, and otherwise null. All disks switch together.
 */
export function switchedTo(
  state: Reader,
  { disks, owner }: Pick<Instance, 'disks' | 'owner'>,
): string | null {
  const mirror = state.get('disks', disks[0] ?? '')?.mirror;
  return isSwitched(mirror, owner.node) ? mirror!.in_sync[0]! : null;
}

/** Returns the error message for a switched instance, which includes the remedy. */
export function switchedText(state: Reader, { name, owner }: Instance, secondary: Node): string {
  const primary = state.get('nodes', owner.node)?.name;
  const remedy = secondary.offline
    ? `bring that node back, or give up all writes since the failure: skein instance failover --from-kept-replica -n ${primary} ${name}`
    : 'migrate the instance or fail it over first';
  return `a disk of instance ${name} has failed on its primary node, and the only good replica is on node ${secondary.name}; ${remedy}`;
}

/**
 * Whether a guest that starts on `node` should pause at a disk error, instead of receiving the error. QEMU
 * cannot change this setting later, so it is off if no switch to the secondary could follow. That is the case
 * on a replica that has already failed, and with a read-only disk, which has no mirror job.
 */
export function pausesOnError(state: Reader, instance: Instance, node: string): boolean {
  if (!usesDiskGate(instance.disk_template)) return false;
  if ((state.get('cluster', 'cluster')?.feature_level ?? 1) < switch_level) return false;
  return instance.disks.every((uuid) => {
    const disk = state.get('disks', uuid);
    return disk?.mode === 'rw' && !(disk.mirror?.own_failed && node === instance.owner.node);
  });
}
