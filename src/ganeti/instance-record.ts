/**
 * Extracts from Ganeti's configuration the facts about an instance that are needed to take it over from
 * Ganeti. This module does no I/O.
 */

import { usesDrbd } from '../config/disk-templates.ts';
import type { GanetiDocument } from './document.ts';

/**
 * The part of Ganeti's configuration that is read here. The agent passes it unvalidated, because validating a
 * large document would take too long.
 */
type Document = Pick<GanetiDocument, 'instances' | 'disks'>;

export interface InstanceRecord {
  readonly admin_state: string;
  readonly disks_active: boolean;
  /** A fingerprint that changes whenever the instance or one of its disks changes in Ganeti. */
  readonly version: string;
  /** The shared secret of each DRBD disk, by the disk's UUID. */
  readonly secrets: Readonly<Record<string, string>>;
}

/** Returns null if Ganeti has no such instance. */
export function instanceRecord({ instances, disks }: Document, uuid: string): InstanceRecord | null {
  const instance = instances[uuid];
  if (instance === undefined) return null;
  const own = instance.disks.map((disk) => disks[disk]!);
  const places = own.map((disk) => [disk.uuid, disk.serial_no, disk.size, disk.logical_id.slice(0, 5)]);
  const drbd = own.filter(({ dev_type }) => usesDrbd(dev_type));
  return {
    admin_state: instance.admin_state,
    disks_active: instance['disks_active'] === true,
    version: JSON.stringify([instance.serial_no, instance.primary_node, places]),
    secrets: Object.fromEntries(drbd.map((disk) => [disk.uuid, String(disk.logical_id[5])])),
  };
}
