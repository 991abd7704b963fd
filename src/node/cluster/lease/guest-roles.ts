/**
 * Answers what the configuration says about a guest process on this host. Each answer is read from the state
 * at the time of the call.
 */

import type { StateView } from '../../../config/api.ts';
import { isReplicated } from '../../../config/disk-templates.ts';
import { isFinal } from '../../../config/jobs/job-status.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Instance } from '../../../config/model.ts';
import { inactiveReason } from '../../../config/sites/standby.ts';
import type { GuestInfo } from '../../../drivers/hypervisor/types.ts';

export interface GuestRoles {
  /**
   * Returns the guest's instance if this process is its rightful guest, and otherwise null. The instance must
   * be assigned to this node since its last reboot, have the process's epoch (ownership counter), and be
   * active in this cluster (see `inactiveReason`).
   */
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

  /**
   * Whether the process is the target of a migration in progress. It runs no guest code yet, so it need not
   * be killed.
   */
  const isAwaited = (guest: GuestInfo): boolean => {
    const migration = state.get('instances', guest.uuid)?.migration;
    return migration?.node === node_uuid && migration.boot === boot && migration.epoch === guest.epoch;
  };
  /**
   * Whether the guest has replicated disks. Pausing it would wait for its writes, which the same network
   * failure may have stalled, so its process is frozen instead. That is safe, because a node that takes the
   * instance over first blocks these writes to its own replica.
   */
  const isMirrored = (guest: GuestInfo): boolean =>
    isReplicated(state.get('instances', guest.uuid)?.disk_template ?? '');
  const isMigrating = (guest: GuestInfo): boolean =>
    state.get('instances', guest.uuid)?.migration !== undefined;
  /**
   * Whether the process is the source of a post-copy migration. It can no longer run the guest, but the
   * target still needs part of its memory.
   */
  const isNeeded = (guest: GuestInfo): boolean => {
    const from = state.get('instances', guest.uuid)?.memory_from;
    if (from?.node !== node_uuid || from.boot !== boot || from.epoch !== guest.epoch) return false;
    const job = state.get('jobs', jobKey(from.job));
    return job !== undefined && !isFinal(job.status);
  };

  return { ours, isAwaited, isMirrored, isMigrating, isNeeded };
}
