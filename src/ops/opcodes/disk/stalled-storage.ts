/** Pure functions that read from a node's report whether a mirrored guest waits for that node's storage. */
import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import type { StorageHang } from '../../../drivers/hypervisor/storage-hangs.ts';
import type { LiveNode } from '../../types.ts';

type Report = Pick<LiveNode, 'guests' | 'stuck_guests'> | undefined;

/**
 * Returns why the guest is blocked by its primary node's storage, or undefined. `killed` means that the
 * guest's process was killed but cannot exit.
 */
export function primaryStall(
  { uuid, owner, disk_template }: Instance,
  live: Report,
): StorageHang | 'killed' | 'full' | undefined {
  if (!usesDiskGate(disk_template)) return undefined;
  if (live?.stuck_guests?.includes(uuid)) return 'killed';
  const guest = live?.guests.find((one) => one.uuid === uuid && one.epoch === owner.epoch);
  return guest?.storage_hang ?? (guest?.full_disks && 'full');
}

export function primaryHangs(instance: Instance, live: Report): boolean {
  return (primaryStall(instance, live) ?? 'full') !== 'full';
}

/** A text that follows the instance's name, or null if its storage does not hang. */
export function hangText(instance: Instance, node_name: string, live: Report): string | null {
  if (!primaryHangs(instance, live)) return null;
  const cause = `because the storage of node ${node_name} does not answer`;
  const command = `skein instance failover ${instance.name}`;
  return primaryStall(instance, live) === 'killed'
    ? `was killed, but cannot exit ${cause}; to move it to its secondary node: ${command}`
    : `hangs ${cause}; it fails over after two minutes if its repair policy and its secondary node allow that, or at once with: ${command}`;
}
