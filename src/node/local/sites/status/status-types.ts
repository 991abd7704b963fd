/** What `skein site status` shows, and what the sites tell each other for it. */

import * as z from 'zod';
import * as is from '../../../../config/field-schemas.ts';
import { recoveryPoint, replicaReport } from '../../../../config/sites/replica.ts';

export const max_note_chars = 200;
export const max_warnings = 5;
const note = z.string().max(max_note_chars);

/** What only the site that has the standby knows. */
const standbyFacts = z.object({
  instance: is.id,
  point_count: is.count,
  oldest_point_time: z.nullable(is.time),
  rehearsal: z.nullable(z.object({ time: is.time, error: z.nullable(note) })),
  /** Of its disks with the stored checksums. It is absent until the first one. */
  comparison: z.optional(
    z.object({
      /** When the last complete one ended. */
      time: z.nullable(is.time),
      error: z.nullable(note),
      damage: z.nullable(z.object({ text: note, repaired: z.boolean() })),
    }),
  ),
  /** Why it could not start together with the other standbys. */
  obstacle: z.nullable(note),
  /** Settings of the original that it does not have. */
  warnings: z.array(note).max(max_warnings),
});

export type StandbyFacts = z.infer<typeof standbyFacts>;

export const status_call = {
  /** Start checks that have passed within that time are not repeated. */
  params: z.object({ max_age_ms: is.count.optional() }),
  result: z.object({
    standbys: z.array(standbyFacts).max(2_000),
    /** The identities and MAC addresses of all running guests. Older releases do not say. */
    running: z.array(is.text).max(100_000).optional(),
  }),
};

const guestConflict = z.object({ name: z.string(), uuid: z.string(), reason: z.string() });

export type GuestConflict = z.infer<typeof guestConflict>;

const replicaStatus = z.object({
  name: z.string(),
  uuid: z.string(),
  role: replicaReport.shape.role,
  /** As the other site last reported it. */
  peer_role: z.nullable(replicaReport.shape.role),
  /** It is among the site's `conflicts`. */
  conflict: z.boolean(),
  /** Its primary site has removed it, so it is promoted only by name. */
  removed: z.boolean(),
  /** The IDs of the last points from before a restore, which do not expire. */
  before_restores: z.array(z.string()),
  /** Null if its replication is paused or has ended. */
  every_s: z.nullable(z.number()),
  /** Of the standby's newest recovery point. */
  age_s: z.nullable(z.number()),
  overdue: z.boolean(),
  /** It has diverged, and the other site has promoted disks that it had not compared. */
  promoted_uncompared: z.optional(z.literal(true)),
  error: z.nullable(z.string()),
  /** Those that this site stores, oldest first. */
  points: z.array(recoveryPoint),
  /** Null if there is no standby, or if its site has not answered. */
  standby: z.nullable(standbyFacts),
});

export type ReplicaStatus = z.infer<typeof replicaStatus>;

export const siteStatus = z.object({
  name: z.string(),
  link: z.enum(['up', 'down', 'paused', 'unpaired', 'unknown']),
  link_error: z.nullable(z.string()),
  /** Whether all standbys there could start. Null if there are none, or if it is not known. */
  room_there: z.nullable(z.boolean()),
  room_here: z.nullable(z.boolean()),
  replicas: z.array(replicaStatus),
  /** The instances here that collide with one of that site, whether or not they are replicated. */
  conflicts: z.array(guestConflict),
});

export type SiteStatus = z.infer<typeof siteStatus>;

/** The parts of a site's status that take time to find out. */
export interface SiteSurvey {
  readonly link_error: string | null;
  readonly there: readonly StandbyFacts[];
  readonly conflicts?: readonly GuestConflict[];
  /** Of the standbys here, by UUID. Null without the reports of the nodes. */
  readonly obstacles: ReadonlyMap<string, string> | null;
  /** They replace the stored ones, which may have been corrected. */
  readonly warnings?: ReadonlyMap<string, readonly string[]>;
}

export type SiteSurveys = ReadonlyMap<string, SiteSurvey>;
