/** What the configuration says about a guest process on this host. Each answer is read from the state at the time of the call. */

import type { StateView } from '../../../config/api.ts';
import { isReplicated } from '../../../config/disk-templates.ts';
import { isFinal } from '../../../config/jobs/job-status.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Instance } from '../../../config/model.ts';
import { inactiveReason } from '../../../config/sites/standby.ts';
import type { GuestInfo } from '../../../drivers/hypervisor/types.ts';

export interface GuestRoles {
  /** Its instance, if that is given to this node, boot and epoch, and no other site has become its primary. */
  ours(guest: GuestInfo): Instance | null;
  isAwaited(guest: GuestInfo): boolean;
  isMirrored(guest: GuestInfo): boolean;
  isMigrating(guest: GuestInfo): boolean;
  isNeeded(guest: GuestInfo): boolean;
}

export function guestRoles(state: StateView, node_uuid: string, boot: number): GuestRoles {
  const ours = (guest: GuestInfo): Instance | null => {
    const instance = state.get('instances', guest.uuid);
    if (!instance || inactiveReason(state, instance) !== null) return null;
    const { owner } = instance;
    return owner.node === node_uuid && owner.boot === boot && owner.epoch === guest.epoch ? instance : null;
  };

  /** A copy that waits for the state of a guest which is to come here: it runs nothing, and may stay. */
  const isAwaited = (guest: GuestInfo): boolean => {
    const migration = state.get('instances', guest.uuid)?.migration;
    return migration?.node === node_uuid && migration.boot === boot && migration.epoch === guest.epoch;
  };
  /**
   * What stops it waits for its writes, which wait for its replica: the same cut may have taken that away. So it is held as
   * it is; its disks are safe, since whoever takes it over first blocks its writes to the other replica.
   */
  const isMirrored = (guest: GuestInfo): boolean =>
    isReplicated(state.get('instances', guest.uuid)?.disk_template ?? '');
  const isMigrating = (guest: GuestInfo): boolean =>
    state.get('instances', guest.uuid)?.migration !== undefined;
  /** It has gone on elsewhere, and part of its memory is still in this process, which cannot run it any more. */
  const isNeeded = (guest: GuestInfo): boolean => {
    const from = state.get('instances', guest.uuid)?.memory_from;
    if (from?.node !== node_uuid || from.boot !== boot || from.epoch !== guest.epoch) return false;
    const job = state.get('jobs', jobKey(from.job));
    return job !== undefined && !isFinal(job.status);
  };

  return { ours, isAwaited, isMirrored, isMigrating, isNeeded };
}
