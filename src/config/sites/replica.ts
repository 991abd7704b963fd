/**
 * The record that a cluster (a site) keeps for each instance that is replicated between two sites, and the
 * reports that the sites exchange about it (docs/internals/sites.md). The instance runs at its primary site.
 * The other site has a standby, which is a stopped copy. Promoting a standby makes it the primary.
 */

import * as z from 'zod';
import { doubtKind } from '../copies/doubt-marks.ts';
import * as is from '../field-schemas.ts';
import type { Immutable } from '../table-schema.ts';
import type { ReplicationSchedule } from './site.ts';

/**
 * A recovery point is a backup that the primary site has sent, from which the standby's disks are written.
 * Its ID is that of the backup.
 */
export const pointId = z.string().regex(/^\d{8}T\d{6}Z-[0-9a-f]{6}$/);

export const recoveryPoint = z.strictObject({
  id: pointId,
  /** When its transfer began, by this site's clock. */
  time: is.time,
  /**
   * The point is only deleted when its age has reached `keep_until - time`, and `keep` newer points exist.
   * Neither value ever changes.
   */
  keep_until: is.time,
  keep: is.ordinal,
  size_bytes: is.count,
  /** Set if the point was saved from this site's own disks, when the instance became a standby. */
  local: z.exactOptional(z.literal(true)),
  /** Set if the point was read from a doubtful replica, from feature level 7 on. */
  doubt: z.exactOptional(doubtKind),
});

export type RecoveryPoint = Readonly<z.infer<typeof recoveryPoint>>;

/**
 * A planned change of the primary site. The former primary's guest has stopped permanently, and `point`
 * contains its last write. `start` says whether the new primary should start the guest.
 */
export const handover = z.strictObject({ point: pointId, start: z.boolean() });

/**
 * The last removal or restore of an instance. The primary site numbers these events within its epoch in
 * `serial`. The other site acknowledges an event by reporting the last one that it knows of.
 */
export const life = z.object({ serial: is.ordinal, removed: z.boolean() });

export type Life = Readonly<z.infer<typeof life>>;

/** What the sites tell each other about an instance. It is untrusted, and may arrive late or twice. */
export const replicaReport = z.object({
  instance: is.id,
  /**
   * Only a `primary` instance may run. A `diverged` instance was once primary, and its disks may have writes
   * that the other site lacks.
   */
  role: z.enum(['primary', 'standby', 'diverged']),
  /**
   * A counter that increases whenever the other site becomes primary. One site is therefore primary in the
   * odd epochs, and the other in the even ones.
   */
  epoch: is.ordinal.max(1e9),
  life: z.exactOptional(life),
  handover: z.nullable(handover),
  /** The recovery point that the instance's disks contained when it last became primary. */
  promoted_from: z.nullable(pointId),
  /**
   * Set if a standby's disks were compared with their recovery point since they were last written. On a
   * primary, it means that this was the case at its promotion.
   */
  compared: z.exactOptional(z.literal(true)),
  /** The recovery point that a standby's disks contain. It is null while they are being written. */
  applied: z.nullable(pointId),
  /** True if the instance has become primary here, and its guest still has to be started. */
  starting: z.boolean(),
  /** The error of the last transfer, or null if it did not fail. */
  error: z.nullable(z.string().max(1_000)),
});

export type ReplicaReport = Immutable<z.infer<typeof replicaReport>>;

/**
 * The progress and the results of comparing a standby's disks with their recovery point. Events are ordered
 * by their job IDs, so that a wrong clock cannot affect the order.
 */
export interface Comparison {
  /**
   * The comparison that is in progress, with the job and the recovery point with which it began. `done_mib`
   * is the position, counted across all disks in their order.
   */
  readonly pass: { readonly job: number; readonly point: string; readonly done_mib: number } | null;
  /** The last complete pass, with the job that began it and the time of its end. */
  readonly finished: { readonly job: number; readonly time: number } | null;
  /** Why the last attempt has failed. */
  readonly failure: { readonly time: number; readonly text: string } | null;
  /** The damage that was found. It stays recorded until a later comparison finds no difference. */
  readonly damage: { readonly job: number; readonly text: string; readonly repaired: boolean } | null;
  /**
   * True if the other site is preparing a planned move of the guest to this site, but runs a release that is
   * too old to request a comparison. This site then compares the disks without being asked.
   */
  readonly before_switch: boolean;
}

/**
 * This site's record of a replicated instance. Its key is the instance's UUID, which is the same at both
 * sites. At the standby site, the instance itself is only created from the first recovery point.
 */
export interface SiteReplica extends ReplicaReport {
  readonly site: string;
  /**
   * The instance's name when this record was created. Its recovery points are stored in a folder of that
   * name.
   */
  readonly folder: string;
  /** The identity under which the instance's backups are recorded. The default is its UUID. */
  readonly identity?: string;
  /**
   * Set if the instance was removed at this site. `last_epoch` is the highest value that its `owner.epoch`
   * had reached. `unknown_there` means that the other site has since answered that it has no record of the
   * instance.
   */
  readonly absent?: {
    readonly name: string;
    readonly time: number;
    readonly last_epoch: number;
    readonly unknown_there?: true;
  };
  /**
   * The IDs of the last recovery points from before each restore at the primary site. These points do not
   * expire.
   */
  readonly before_restores?: readonly string[];
  /**
   * The seconds that have been counted since the instance was removed at its primary site. They are compared
   * with the site's `keep_removed_s`.
   */
  readonly removed_s?: number;
  /**
   * The name of the replication rule that covers the instance. Without a rule, a promoted instance keeps the
   * schedule that it arrived with.
   */
  readonly rule: string | null;
  /** The replication schedule, or null if the instance is no longer replicated. */
  readonly schedule: ReplicationSchedule | null;
  /** The recovery points that this site has stored, oldest first. */
  readonly points: readonly RecoveryPoint[];
  /**
   * The recovery point that is being received. The other site may only write the files of this point, and
   * only until it is `complete`.
   */
  readonly incoming: { readonly id: string; readonly time: number; readonly complete: boolean } | null;
  /**
   * Set if the disks of this former primary are newer than its recovery points, so that only a new point may
   * overwrite them. `wanted` means that the disks still have to be saved as a point, and `failed` that saving
   * them has failed.
   */
  readonly seed?: 'wanted' | 'failed';
  /**
   * Set while the recovery point `to` is being written to the disks, which contained the point `from` before.
   */
  readonly loading?: { readonly from: string | null; readonly to: string };
  /** The instance here was created from a recovery point, so it is not the original. */
  readonly created?: true;
  /** Warnings about the settings of the applied recovery point that the standby could not take over. */
  readonly warnings?: readonly string[];
  /** Whether the original was meant to be running at the newest point. */
  readonly was_running: boolean;
  /** On a primary: the newest point that the other site has confirmed, and when it was captured. */
  readonly sent: { readonly id: string; readonly time: number; readonly size_bytes: number } | null;
  /**
   * On a primary: a newer recovery point whose files have reached the other site, but which that site has not
   * confirmed yet.
   */
  readonly delivered: SiteReplica['sent'];
  readonly rehearsal: { readonly time: number; readonly point: string; readonly error: string | null } | null;
  readonly comparison?: Comparison;
  /**
   * The ID of the job that moves guests to the other site, while that job has not announced this handover
   * there. Otherwise null.
   */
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

/** The most warnings that are stored for a standby. */
export const max_warnings = 32;
