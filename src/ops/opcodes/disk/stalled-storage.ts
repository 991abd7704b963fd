/** Pure functions that read from a node's report whether a guest waits for its storage. */
import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import type { StorageHang } from '../../../drivers/hypervisor/storage-hangs.ts';
import type { LiveNode } from '../../types.ts';

type Report = Pick<LiveNode, 'guests' | 'stuck_guests'> | undefined;

const guestIn = ({ uuid, owner }: Instance, live: Report) =>
  live?.guests.find((one) => one.uuid === uuid && one.epoch === owner.epoch);

/**
 * Returns whether a disk of the guest hangs, on any kind of storage. `killed` means that the guest's process
 * was killed but cannot exit.
 */
export function diskHang(instance: Instance, live: Report): StorageHang | 'killed' | undefined {
  return live?.stuck_guests?.includes(instance.uuid) ? 'killed' : guestIn(instance, live)?.storage_hang;
}

/** Returns why a mirrored guest is blocked by its primary node's storage, or undefined. */
export function primaryStall(instance: Instance, live: Report): StorageHang | 'killed' | 'full' | undefined {
  if (!usesDiskGate(instance.disk_template)) return undefined;
  return diskHang(instance, live) ?? (guestIn(instance, live)?.full_disks && 'full');
}

export function primaryHangs(instance: Instance, live: Report): boolean {
  return (primaryStall(instance, live) ?? 'full') !== 'full';
}

/** A text that follows the instance's name, or null if its storage does not hang. */
export function hangText(instance: Instance, node_name: string, live: Report): string | null {
  const hang = diskHang(instance, live);
  if (hang === undefined) return null;
  if (hang === 'failing')
    return `cannot write, because its storage returns errors on node ${node_name}; if the storage works again, reopen its disks with: skein instance reboot ${instance.name}`;
  const cause = `because the storage of node ${node_name} does not answer`;
  const command = `skein instance failover ${instance.name}`;
  if (!usesDiskGate(instance.disk_template))
    return hang === 'killed'
      ? `was killed, but cannot exit ${cause}; to move it to another node: ${command}`
      : `hangs because its storage does not answer on node ${node_name}; it continues when the storage returns`;
  return hang === 'killed'
    ? `was killed, but cannot exit ${cause}; to move it to its secondary node: ${command}`
    : `hangs ${cause}; it fails over after two minutes if its repair policy and its secondary node allow that, or at once with: ${command}`;
}
