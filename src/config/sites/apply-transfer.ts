/**
 * The commands that record the start and the end of the transfer of a recovery point. That is a backup that
 * one cluster (site) sends to another, to update the stopped standby copy of an instance.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { applyJobSubmit } from '../jobs/apply-job.ts';
import { checkLevel } from '../levels.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { firstRecord } from './first-record.ts';
import { followLife } from './life.ts';
import { pointId, recoveryPoint, replicaReport, type SiteReplica } from './replica.ts';
import { confirmDelivery } from './roles.ts';
import { replicationSchedule, siteName } from './site.ts';

/**
 * The limit on the recovery points of one instance. It is needed because the other site decides how many it
 * sends.
 */
const max_points = 1_000;

/** The fields that only sites at feature level 5 or higher send and record. */
export const identity_fields = { life: replicaReport.shape.life, identity: z.exactOptional(is.id) };

const sender_fields = { site: siteName, instance: is.id, epoch: replicaReport.shape.epoch, id: pointId };

type Sender = Pick<SiteReplica, 'site' | 'instance' | 'epoch'>;

/**
 * Returns why the sending site may not send recovery points of the instance, or null if it may. The text is
 * shown at the sending site, so "it" refers to this site.
 */
export function whyNotReceiving(replica: SiteReplica | undefined, { site, epoch }: Sender): string | null {
  if (replica?.site !== site) return 'it has no standby of this instance';
  if (replica.role === 'primary') return 'it is the primary of this instance';
  if (replica.role === 'diverged')
    return 'its copy of this instance has diverged; run skein site release there';
  if (replica.handover !== null || replica.epoch !== epoch)
    return 'the sites do not yet agree on which of them is the primary';
  return null;
}

function needReceiving(replica: SiteReplica | undefined, sender: Sender): SiteReplica {
  const why = whyNotReceiving(replica, sender);
  return why === null ? replica! : refuse('stale', why);
}

/**
 * Changes the record only if this site is still the primary. If the role has changed during the transfer, its
 * result is irrelevant.
 */
function updatePrimary(draft: Draft, instance: string, change: (replica: SiteReplica) => SiteReplica): void {
  const replica = draft.get('site_replicas', instance);
  if (replica?.role === 'primary') draft.put('site_replicas', instance, change(replica));
}

export const transfer_commands = {
  /**
   * Records that the other site begins to send a recovery point. This replaces an earlier transfer that is
   * not complete.
   */
  'replica-begin': command({
    level: 4,
    fields: { ...sender_fields, ...identity_fields, name: is.instanceName },
    apply(draft, given): void {
      const { site, instance, id, time } = given;
      if (given.life || given.identity)
        checkLevel('the removal of a replicated instance', draft.cluster().feature_level);
      if (draft.get('sites', site)?.paused !== false) refuse('stale', 'it has paused replication');
      const replica = needReceiving(draft.get('site_replicas', instance) ?? firstRecord(draft, given), given);
      if (replica.seed === 'wanted') refuse('in-use', 'it is saving its own disks');
      if (replica.incoming?.complete) refuse('in-use', 'it is still applying the previous recovery point');
      if (replica.points.some((point) => point.id === id))
        refuse('exists', `it already has recovery point ${id}`);
      if (replica.points.length >= max_points)
        refuse('full', `it already keeps ${max_points} recovery points of this instance`);
      draft.put('site_replicas', instance, {
        ...followLife(replica, given.life),
        error: null,
        incoming: { id, time, complete: false },
      });
    },
  }),
  /**
   * Records that all files of the incoming recovery point have arrived, and submits the job that applies it.
   * Repeating the command changes nothing.
   */
  'replica-complete': command({
    level: 4,
    fields: { ...sender_fields, schedule: replicationSchedule, running: z.boolean(), request_id: is.id },
    apply(draft, given): void {
      const { site, instance, id, schedule, running, request_id, time } = given;
      const replica = needReceiving(draft.get('site_replicas', instance), given);
      if (replica.points.some((point) => point.id === id)) return;
      if (replica.incoming?.id !== id) refuse('stale', `it no longer expects recovery point ${id}`);
      if (replica.incoming.complete) return;
      const incoming = { ...replica.incoming, complete: true };
      draft.put('site_replicas', instance, {
        ...replica,
        incoming,
        schedule,
        was_running: running,
        error: null,
      });
      const ops = [{ OP_ID: 'OP_REPLICA_RECEIVE', instance_uuid: instance }];
      const reason = [
        ['skein:replication', `site ${site} has sent recovery point ${id}`, time * 1e9],
      ] as const;
      applyJobSubmit(draft, {
        type: 'job-submit',
        time,
        request_id,
        jobs: [{ ops, priority: 0, depends: [], reason }],
      });
    },
  }),
  'replica-delivered': command({
    level: 4,
    fields: { instance: is.id, point: recoveryPoint.pick({ id: true, time: true, size_bytes: true }) },
    apply: (draft, { instance, point }): void =>
      // The other site's report that it has applied the point may have arrived before this command.
      updatePrimary(draft, instance, (replica) =>
        confirmDelivery({ ...replica, delivered: point, error: null }, replica.peer?.applied ?? null),
      ),
  }),
  'replica-confirmed': command({
    level: 4,
    fields: { instance: is.id, id: pointId },
    apply: (draft, { instance, id }): void =>
      updatePrimary(draft, instance, (replica) => confirmDelivery(replica, id)),
  }),
  'replica-send-failed': command({
    level: 4,
    fields: { instance: is.id, error: replicaReport.shape.error },
    apply: (draft, { instance, error }): void =>
      updatePrimary(draft, instance, (replica) => ({ ...replica, error })),
  }),
};
