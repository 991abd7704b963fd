/**
 * The types of what `skein site status` shows, and of the messages that the sites exchange for it.
 *
 * Sites are two paired clusters. An instance runs at its primary site, and has a stopped copy (standby) at
 * the other. The standby is written from recovery points, which are backups that the primary site sends. To
 * promote a standby is to make it the primary without the other site's help. The former primary has then
 * diverged.
 */

import * as z from 'zod';
import * as is from '../../../../config/field-schemas.ts';
import { recoveryPoint, replicaReport } from '../../../../config/sites/replica.ts';

export const max_note_chars = 200;
export const max_warnings = 5;
const note = z.string().max(max_note_chars);

/** The facts about a standby instance that only the site that has the standby knows. */
const standbyFacts = z.object({
  instance: is.id,
  point_count: is.count,
  oldest_point_time: z.nullable(is.time),
  rehearsal: z.nullable(z.object({ time: is.time, error: z.nullable(note) })),
  /**
   * The result of comparing the standby's disks with the stored checksums. It is absent before the first
   * comparison.
   */
  comparison: z.optional(
    z.object({
      /** When the last complete comparison ended. */
      time: z.nullable(is.time),
      error: z.nullable(note),
      damage: z.nullable(z.object({ text: note, repaired: z.boolean() })),
    }),
  ),
  /** Why the standby could not start together with the other standbys, or null if it could. */
  obstacle: z.nullable(note),
  /** Warnings about settings of the primary instance that the standby does not have. */
  warnings: z.array(note).max(max_warnings),
});

export type StandbyFacts = z.infer<typeof standbyFacts>;

export const status_call = {
  /** Start checks that have passed within `max_age_ms` are not repeated. */
  params: z.object({ max_age_ms: is.count.optional() }),
  result: z.object({
    standbys: z.array(standbyFacts).max(2_000),
    /** The identities and MAC addresses of all running guests. Older releases omit this field. */
    running: z.array(is.text).max(100_000).optional(),
  }),
};

const guestConflict = z.object({ name: z.string(), uuid: z.string(), reason: z.string() });

export type GuestConflict = z.infer<typeof guestConflict>;

const replicaStatus = z.object({
  name: z.string(),
  uuid: z.string(),
  role: replicaReport.shape.role,
  /** The instance's role at the other site, as that site last reported it. */
  peer_role: z.nullable(replicaReport.shape.role),
  /** True if the instance is listed in the site's `conflicts`. */
  conflict: z.boolean(),
  /**
   * True if the instance was removed at its primary site. Its standby is then promoted only if it is named
   * explicitly.
   */
  removed: z.boolean(),
  /** The IDs of the last recovery points that were taken before a restore. These points do not expire. */
  before_restores: z.array(z.string()),
  /** The replication interval in seconds. Null if the replication is paused or has ended. */
  every_s: z.nullable(z.number()),
  /** The age in seconds of the standby's newest recovery point, or null if there is none. */
  age_s: z.nullable(z.number()),
  overdue: z.boolean(),
  /**
   * True if the instance has diverged, and the other site has promoted disks that it had not compared with
   * their checksums.
   */
  promoted_uncompared: z.optional(z.literal(true)),
  error: z.nullable(z.string()),
  /** The recovery points that this site stores, oldest first. */
  points: z.array(recoveryPoint),
  /** Null if there is no standby, or if its site has not answered. */
  standby: z.nullable(standbyFacts),
});

export type ReplicaStatus = z.infer<typeof replicaStatus>;

export const siteStatus = z.object({
  name: z.string(),
  link: z.enum(['up', 'down', 'paused', 'unpaired', 'unknown']),
  link_error: z.nullable(z.string()),
  /** Whether all standbys at the other site could start. Null if there are none, or if it is not known. */
  room_there: z.nullable(z.boolean()),
  room_here: z.nullable(z.boolean()),
  replicas: z.array(replicaStatus),
  /**
   * The instances at this site that conflict with an instance at the other site, whether or not they are
   * replicated.
   */
  conflicts: z.array(guestConflict),
});

export type SiteStatus = z.infer<typeof siteStatus>;

/** The parts of a site's status that take time to find out. */
export interface SiteSurvey {
  readonly link_error: string | null;
  readonly there: readonly StandbyFacts[];
  readonly conflicts?: readonly GuestConflict[];
  /** Why standbys at this site could not start, by UUID. Null if the nodes' reports are not available. */
  readonly obstacles: ReadonlyMap<string, string> | null;
  /** Why `obstacles` is null. */
  readonly check_error?: string;
  /**
   * The current warnings of the standbys at this site, by UUID. They replace the stored warnings, whose
   * causes may have been corrected.
   */
  readonly warnings?: ReadonlyMap<string, readonly string[]>;
}

export type SiteSurveys = ReadonlyMap<string, SiteSurvey>;
