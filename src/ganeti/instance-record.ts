/** What Ganeti's configuration says about an instance, as far as a takeover depends on it. Pure. */

import { usesDrbd } from '../config/disk-templates.ts';
import type { GanetiDocument } from './document.ts';

/** It also fits a document that was not checked, because the agent has no time to check a large one. */
type Document = Pick<GanetiDocument, 'instances' | 'disks'>;

export interface InstanceRecord {
  readonly admin_state: string;
  readonly disks_active: boolean;
  /** It changes with the instance or one of its disks. */
  readonly version: string;
  /** Of DRBD disks, by the disk's UUID. */
  readonly secrets: Readonly<Record<string, string>>;
}

/** null if Ganeti has no such instance. */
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
