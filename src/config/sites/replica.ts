/** What one site knows about an instance that exists at two sites (docs/internals/sites.md). Pure. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import type { Immutable } from '../table-schema.ts';
import type { ReplicationSchedule } from './site.ts';

/** A recovery point is a backup in the site's target, and has that backup's id. */
export const pointId = z.string().regex(/^\d{8}T\d{6}Z-[0-9a-f]{6}$/);

export const recoveryPoint = z.strictObject({
  id: pointId,
  /** When its transfer began, by this site's clock. */
  time: is.time,
  /**
   * It is deleted only when it has lived from `time` to this time, and `keep` newer points exist. Neither
   * value ever changes.
   */
  keep_until: is.time,
  keep: is.ordinal,
  size_bytes: is.count,
  /** It was saved from this site's own disks, when the instance became a standby. */
  local: z.exactOptional(z.literal(true)),
});

export type RecoveryPoint = Readonly<z.infer<typeof recoveryPoint>>;

/** The former primary's guest has stopped for good, and this point has its last write. */
export const handover = z.strictObject({ point: pointId, start: z.boolean() });

/**
 * The primary counts the removals and restores of its epoch. The other site repeats the last one that it
 * knows of.
 */
export const life = z.object({ serial: is.ordinal, removed: z.boolean() });

export type Life = Readonly<z.infer<typeof life>>;

/** What the sites tell each other about an instance. It is untrusted, and may arrive late or twice. */
export const replicaReport = z.object({
  instance: is.id,
  /**
   * Only a primary may run. A diverged one was a primary, and its disks may have writes that the other site
   * lacks.
   */
  role: z.enum(['primary', 'standby', 'diverged']),
  /**
   * It counts the changes of the primary site, so one site is primary in the odd epochs and the other in the
   * even ones.
   */
  epoch: is.ordinal.max(1e9),
  life: z.exactOptional(life),
  handover: z.nullable(handover),
  /** The point that its disks had when it last became primary. */
  promoted_from: z.nullable(pointId),
  /**
   * A standby's disks were compared since they were last written. On a primary, that was so when it was
   * promoted.
   */
  compared: z.exactOptional(z.literal(true)),
  /** The point that a standby's disks are equal to. It is null while they are being written. */
  applied: z.nullable(pointId),
  /** It has become primary, and its guest has yet to be started. */
  starting: z.boolean(),
  /** Why the last transfer has failed. */
  error: z.nullable(z.string().max(1_000)),
});

export type ReplicaReport = Immutable<z.infer<typeof replicaReport>>;

/**
 * What comparing the disks of a standby has shown. Events are ordered by the IDs of their jobs, which no
 * clock can disturb.
 */
export interface Comparison {
  /**
   * The pass that is under way, with the job and the point at its beginning. It counts through all disks in
   * their order.
   */
  readonly pass: { readonly job: number; readonly point: string; readonly done_mib: number } | null;
  /** The last complete pass, with the job that began it and the time of its end. */
  readonly finished: { readonly job: number; readonly time: number } | null;
  /** Why the last attempt has failed. */
  readonly failure: { readonly time: number; readonly text: string } | null;
  /** It stays until a later pass has found nothing. */
  readonly damage: { readonly job: number; readonly text: string; readonly repaired: boolean } | null;
  /** The other site is preparing a switch, and will not ask for a comparison. */
  readonly before_switch: boolean;
}

/**
 * Its key is the instance's UUID, which is the same at both sites. A standby's instance is created from its
 * first point.
 */
export interface SiteReplica extends ReplicaReport {
  readonly site: string;
  /** The instance's name when the record was created. Its points are filed under it. */
  readonly folder: string;
  /** The identity that its backups have. By default it is the UUID. */
  readonly identity?: string;
  /**
   * This site's instance was removed in that epoch of its owner. `unknown_there`: the other site has since
   * answered without a record.
   */
  readonly absent?: {
    readonly name: string;
    readonly time: number;
    readonly last_epoch: number;
    readonly unknown_there?: true;
  };
  /** The last points from before the primary's restores. They do not expire. */
  readonly before_restores?: readonly string[];
  /** The time that counts toward the site's `keep_removed_s`. */
  readonly removed_s?: number;
  /** The rule that covers it. Without one, a promoted instance keeps the schedule that it arrived with. */
  readonly rule: string | null;
  /** Null if it is no longer replicated. */
  readonly schedule: ReplicationSchedule | null;
  /** The points in this site's target, oldest first. */
  readonly points: readonly RecoveryPoint[];
  /** The only point whose files the other site may write, until it is `complete`. */
  readonly incoming: { readonly id: string; readonly time: number; readonly complete: boolean } | null;
  /** The disks of this former primary are newer than its points, so only a new point may overwrite them. */
  readonly seed?: 'wanted' | 'failed';
  /** The disks had the point `from` when the writing of `to` began. */
  readonly loading?: { readonly from: string | null; readonly to: string };
  /** The instance here was created from a recovery point, so it is not the original. */
  readonly created?: true;
  /** The settings of the applied point that the standby does not have. */
  readonly warnings?: readonly string[];
  /** Whether the original was meant to be running at the newest point. */
  readonly was_running: boolean;
  /** On a primary: the newest point that the other site has confirmed, and when it was captured. */
  readonly sent: { readonly id: string; readonly time: number; readonly size_bytes: number } | null;
  /** On a primary: a later point whose files the other site has, but which it has not confirmed. */
  readonly delivered: SiteReplica['sent'];
  readonly rehearsal: { readonly time: number; readonly point: string; readonly error: string | null } | null;
  readonly comparison?: Comparison;
  /** The job of a switch that has not announced this handover yet. */
  readonly switch_job: number | null;
  /** The other site's last report. */
  readonly peer: ReplicaReport | null;
}

export function newReplica(
  given: Pick<SiteReplica, 'instance' | 'site' | 'folder' | 'role' | 'epoch'>,
): SiteReplica {
  return {
    handover: null,
    promoted_from: null,
    applied: null,
    error: null,
    rule: null,
    schedule: null,
    points: [],
    incoming: null,
    was_running: false,
    sent: null,
    delivered: null,
    rehearsal: null,
    starting: false,
    switch_job: null,
    peer: null,
    ...given,
  };
}

export function reportOf(replica: SiteReplica): ReplicaReport {
  const { instance, role, epoch, handover, promoted_from, applied, starting, error } = replica;
  const { life, compared } = replica;
  const optional = { ...(life && { life }), ...(compared && { compared }) };
  return { instance, role, epoch, handover, promoted_from, applied, starting, error, ...optional };
}
