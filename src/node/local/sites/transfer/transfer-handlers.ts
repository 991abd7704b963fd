/**
 * The receiver's handlers for the calls at the beginning and the end of a transfer between paired clusters
 * (sites). A transfer sends one recovery point, which is a backup that is then written ("applied") to the
 * standby, the stopped copy of the instance here. The handlers use only the replicated state.
 */

import { whyNotReceiving } from '../../../../config/sites/apply-transfer.ts';
import { remembersRemovals } from '../../../../config/sites/removals.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { newBackupId } from '../../backups/manifest.ts';
import type { SiteHandlers } from '../types.ts';

/**
 * Returns why the sender should wait before it begins a transfer, or null. Only conditions that end by
 * themselves are reasons to wait.
 */
function whyBusy(replica: SiteReplica, epoch: number): string | null {
  if (replica.role !== 'standby' || replica.epoch > epoch) return null;
  if (replica.epoch < epoch || replica.handover !== null)
    return 'it has not yet learned that this site is the primary';
  if (replica.seed === 'wanted')
    return 'it is saving its own disks, so that only the differences have to be sent';
  return replica.incoming?.complete ? 'it is still applying the previous recovery point' : null;
}

export const transfer_handlers: Pick<SiteHandlers, 'begin' | 'complete' | 'outcome'> = {
  async begin({ state, env, propose }, site, { instance, epoch, name, life, identity }) {
    const replica = state.get('site_replicas', instance);
    const wait = replica?.site === site.name ? whyBusy(replica, epoch) : null;
    if (wait !== null) return { wait };
    const time = env.wall_s();
    const id = newBackupId(time, env.uuid());
    const known = remembersRemovals(state) && { ...(life && { life }), ...(identity && { identity }) };
    await propose({ type: 'replica-begin', time, site: site.name, instance, epoch, id, name, ...known });
    return { id, base: state.get('site_replicas', instance)?.points.at(-1)?.id ?? null };
  },

  async complete({ env, propose }, site, params) {
    await propose({
      ...params,
      type: 'replica-complete',
      time: env.wall_s(),
      site: site.name,
      request_id: env.uuid(),
    });
    return null;
  },

  async outcome({ state }, site, { instance, epoch, id }) {
    const replica = state.get('site_replicas', instance);
    const why = whyNotReceiving(replica, { site: site.name, instance, epoch });
    if (why !== null) return { error: why };
    // The outcome is pending until the job that applies the point has ended. Before that, the standby could
    // neither take the next point nor become the primary.
    if (replica!.incoming?.id === id) return 'pending';
    // Before a planned move of the guest to this site (a switch), the standby's disks are compared with their
    // checksums. Report a failure of that comparison as an error, even if the point was applied to the disks.
    if (replica!.comparison?.before_switch && replica!.error) return { error: replica!.error };
    return replica!.applied === id ? 'applied' : { error: replica!.error ?? 'its job was interrupted' };
  },
};
