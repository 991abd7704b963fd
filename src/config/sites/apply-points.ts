/**
 * A standby is the stopped copy of an instance from another cluster (site). These commands record its
 * recovery points, which are the backups that the other site has sent, and which point has been written to
 * its disks.
 */

import * as z from 'zod';
import { doubtKind } from '../copies/doubt-marks.ts';
import * as is from '../field-schemas.ts';
import { network_commands } from '../networks/apply-network.ts';
import { newNetwork } from '../networks/network-schemas.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { max_warnings, pointId, type RecoveryPoint, replicaReport, type SiteReplica } from './replica.ts';

const { error } = replicaReport.shape;

function needStandby(draft: Draft, uuid: string): SiteReplica {
  const replica = draft.get('site_replicas', uuid);
  if (replica?.role === 'standby') return replica;
  return refuse('stale', `instance ${replica?.folder ?? uuid} is not a standby`);
}

/**
 * Returns the retention settings of a new recovery point. They are fixed now, so that the other site cannot
 * make the point expire early by changing the schedule or by sending many new points.
 */
function retention(
  draft: Draft,
  replica: SiteReplica,
  time: number,
): Pick<RecoveryPoint, 'time' | 'keep' | 'keep_until'> {
  const { every_s, keep } = replica.schedule ?? { every_s: 0, keep: 1 };
  const min_keep_s = draft.get('sites', replica.site)?.min_keep_s ?? 0;
  return { time, keep, keep_until: time + Math.max(min_keep_s, every_s * (keep - 1)) };
}

export const point_commands = {
  /**
   * Adds the incoming recovery point, after it has been checked and stored in the backup target that is
   * configured for the site.
   */
  'replica-point-add': command({
    level: 4,
    fields: { instance: is.id, id: pointId, size_bytes: is.count },
    apply(draft, { instance, id, size_bytes }): void {
      const { seed: _superseded, ...replica } = needStandby(draft, instance);
      const { incoming, points } = replica;
      if (incoming?.id !== id || !incoming.complete || points.some((point) => point.id === id))
        refuse('stale', `recovery point ${id} of ${replica.folder} is no longer expected`);
      const point = { id, size_bytes, ...retention(draft, replica, incoming.time) };
      draft.put('site_replicas', instance, { ...replica, points: [...points, point] });
    },
  }),
  /** Marks a recovery point that was read from a doubtful replica. */
  'replica-point-doubt': command({
    level: 7,
    fields: { instance: is.id, id: pointId, doubt: doubtKind },
    apply(draft, { instance, id, doubt }): void {
      const replica = needStandby(draft, instance);
      const points = replica.points.map((point) => (point.id === id ? { ...point, doubt } : point));
      draft.put('site_replicas', instance, { ...replica, points });
    },
  }),
  /**
   * Records that an instance that used to run here, and is now a standby, has saved its own disks as a
   * recovery point. `saved` is null if that has failed.
   */
  'replica-seeded': command({
    level: 4,
    fields: { instance: is.id, saved: z.nullable(z.strictObject({ id: pointId, size_bytes: is.count })) },
    apply(draft, { instance, saved, time }): void {
      const { seed, ...replica } = needStandby(draft, instance);
      if (seed !== 'wanted') refuse('stale', `the disks of ${replica.folder} need not be saved`);
      const point = saved && { ...saved, ...retention(draft, replica, time), local: true as const };
      draft.put(
        'site_replicas',
        instance,
        point
          ? { ...replica, points: [...replica.points, point], applied: point.id }
          : { ...replica, seed: 'failed' },
      );
    },
  }),
  /**
   * Records that the recovery point `id` is about to be written to the standby's disks. `created` means that
   * the instance was newly created for it.
   */
  'replica-load-begin': command({
    level: 4,
    fields: { instance: is.id, id: pointId, from: z.nullable(pointId), created: z.boolean() },
    apply(draft, { instance, id, from, created }): void {
      const { seed: _overwritten, ...replica } = needStandby(draft, instance);
      if (!replica.points.some((point) => point.id === id))
        refuse('not-found', `instance ${replica.folder} has no recovery point ${id}`);
      draft.put('site_replicas', instance, {
        ...replica,
        applied: null,
        loading: { from, to: id },
        ...(created && { created }),
      });
    },
  }),
  /**
   * Records that the standby's disks now contain the recovery point `id`. It is refused if the disks may have
   * lost data since the writing began.
   */
  'replica-load-end': command({
    level: 4,
    fields: { instance: is.id, id: pointId, warnings: z.array(is.text).max(max_warnings) },
    apply(draft, { instance, id, warnings }): void {
      const { loading, ...replica } = needStandby(draft, instance);
      if (loading?.to !== id)
        refuse(
          'stale',
          `the disks of ${replica.folder} were changed while recovery point ${id} was written to them`,
        );
      draft.put('site_replicas', instance, { ...replica, applied: id, warnings });
    },
  }),
  /** Forgets these recovery points, after their files have been deleted. */
  'replica-points-remove': command({
    level: 4,
    fields: { instance: is.id, ids: z.array(pointId).max(2_000) },
    apply(draft, { instance, ids }): void {
      const replica = draft.get('site_replicas', instance);
      if (replica === undefined) return;
      const points = replica.points.filter(({ id }) => !ids.includes(id));
      draft.put('site_replicas', instance, { ...replica, points });
    },
  }),
  /**
   * Records that the job that processed the incoming recovery point `id` has ended, so that the next transfer
   * may begin.
   */
  'replica-received': command({
    level: 4,
    fields: { instance: is.id, id: z.nullable(pointId), error },
    apply(draft, { instance, id, error }): void {
      const replica = draft.get('site_replicas', instance);
      // Ignore the result if another transfer has begun since, because the sender would attribute the error
      // to that transfer.
      if (replica?.role !== 'standby' || (replica.incoming?.id ?? null) !== id) return;
      draft.put('site_replicas', instance, { ...replica, incoming: null, error });
    },
  }),
  /**
   * Adds a private network for a rehearsal, which is a test that boots copies of the standbys. Does nothing
   * if the job for another instance of the rehearsal has already added it.
   */
  'rehearsal-network': command({
    level: 4,
    fields: { network: newNetwork },
    apply(draft, given, context): void {
      if ([...draft.values('networks')].some(({ name }) => name === given.network.name)) return;
      network_commands['network-add'].apply(draft, { ...given, overlay: true }, context);
    },
  }),
  'replica-rehearsed': command({
    level: 4,
    fields: { instance: is.id, point: pointId, error },
    apply(draft, { instance, point, error, time }): void {
      const replica = draft.get('site_replicas', instance);
      if (replica) draft.put('site_replicas', instance, { ...replica, rehearsal: { time, point, error } });
    },
  }),
};
