/**
 * Pure functions that explain why automatic repair would not even try to start a guest on another node. They
 * follow the rules of decide.ts.
 */
import type { StateView } from '../../../config/api.ts';
import { switchedTo } from '../../../config/disks/switched.ts';
import { waitsForHost } from '../../../config/ha/planned-shutdown.ts';
import { isProtected, nodesInSync, outlivesItsHost, tooFewHosts } from '../../../config/ha/protected.ts';
import { isWatcherPaused } from '../../../config/ha/watcher-pause.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Disk, Instance, Node } from '../../../config/model.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';

export const disksOf = (state: StateView, { disks }: Instance): readonly Disk[] =>
  disks.flatMap((uuid) => state.get('disks', uuid) ?? []);

/** Whether the instance's disks and repair policy call for an automatic failover. */
export function shouldFailOver(state: StateView, instance: Instance, node: Node, wall_s: number): boolean {
  const group = state.get('groups', node.group) ?? null;
  return isProtected(clusterOf(state), instance, disksOf(state, instance), group, wall_s, node);
}

/** Explains why a guest is not HA-managed. A restart makes it HA-managed only if enough nodes can vote. */
function whyUnguarded(state: StateView, { name }: Node): string {
  if (tooFewHosts(state.list('nodes')) === '')
    return 'it was not HA-managed when it was started; reboot or migrate it';
  return (
    `fewer than three nodes can vote, so it fails over only once ${name} is known to be off, from its BMC or from ` +
    `"skein node confirm-off ${name}"; for automatic failover, add a witness with "skein node add --vm-capable no" and then restart the instance`
  );
}

/**
 * Returns what blocks the failover of an instance that passes {@link shouldFailOver}, or null if nothing
 * does.
 */
export function whyHeldBack(state: StateView, instance: Instance, node: Node, wall_s: number): string | null {
  if (!instance.guarded) return whyUnguarded(state, node);
  if (waitsForHost(instance, node))
    return `${node.name} is shutting down, and the instance waits for its return`;
  if ((nodesInSync(disksOf(state, instance))?.size ?? 2) < 2 && switchedTo(state, instance) === null)
    return 'it has no secondary replica that is in sync';
  if (state.get('meta', meta_key)?.disarmed || node.disarmed !== undefined) return 'HA is disarmed';
  return isWatcherPaused(clusterOf(state).tags, wall_s) ? 'the watcher is paused' : null;
}

/**
 * Returns why the instance would stay down in a cluster that keeps its quorum, or null if repair would try to
 * move it.
 */
export function whyNoFailover(
  state: StateView,
  instance: Instance,
  node: Node,
  wall_s: number,
): string | null {
  if (!outlivesItsHost(instance, disksOf(state, instance)))
    return `its disks (${instance.disk_template}) exist only on ${node.name}`;
  if (!shouldFailOver(state, instance, node, wall_s))
    return 'its repair policy, DRBD protocol or hypervisor does not allow automatic failover';
  return whyHeldBack(state, instance, node, wall_s);
}
