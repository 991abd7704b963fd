/** Another cluster that this one is paired with, and the rules that choose what is replicated to it. */

import * as z from 'zod';
import { checkTargetName } from '../backups/backups.ts';
import * as is from '../field-schemas.ts';
import type { Immutable } from '../table-schema.ts';

export const siteName = z.string().refine((name) => checkTargetName(name) === null);

export const max_addresses = 16;

/**
 * What this cluster's administrator decides. The other site can change only the addresses of its own nodes.
 */
export const siteSettings = z.strictObject({
  /** `HOST:PORT` of some of the other site's nodes. */
  addresses: z.array(is.name).max(max_addresses),
  /** The backup target that stores the recovery points from that site, and nothing else. */
  target: is.name,
  /**
   * Of standby instances. With null, they get the original's if it is enabled here, and otherwise the
   * default.
   */
  disk_template: z.nullable(is.name),
  /** From the other site's network or link to the one here. */
  networks: z.record(is.name, is.name),
  /** For all transfers to that site together; 0 means unlimited. */
  bandwidth_mbit: is.count,
  /** How long a cold start waits for that site's answer before it starts replicated guests. */
  start_wait_s: is.count,
  /** Every recovery point is kept at least this long, whatever the other site asks for. */
  min_keep_s: is.count,
  /**
   * The points of a removed instance, except the newest, expire after this time. With null, they never do.
   */
  keep_removed_s: z.exactOptional(z.nullable(is.count)),
  /** Nothing is sent to that site, and nothing is accepted from it. */
  paused: z.boolean(),
});

export interface Site extends Immutable<z.infer<typeof siteSettings>> {
  readonly name: string;
  /** Null until the other cluster has joined. */
  readonly cluster_uuid: string | null;
  /** The sealed key of the link. */
  readonly key: string;
  /** Present while `key` is that of the token, which allows only pairing. */
  readonly token_expires?: number;
  /** The addresses of its nodes, as that site last reported them. */
  readonly announced?: readonly string[];
  readonly ctime: number;
}

/** False while it waits for the other cluster to use a token. */
export const isPaired = (site: Site): boolean =>
  site.cluster_uuid !== null && site.token_expires === undefined;

export const replicationSchedule = z.strictObject({
  every_s: z.int().min(10).max(604_800),
  /** The number of recovery points. */
  keep: z.int().min(1).max(100),
});

export type ReplicationSchedule = Readonly<z.infer<typeof replicationSchedule>>;

export const replicationRule = replicationSchedule.extend({
  name: siteName,
  site: siteName,
  /** It covers the instances that have one of the tags, or all if the list is empty. */
  tags: z.array(is.tag).max(64),
  paused: z.boolean(),
});

export type ReplicationRule = Immutable<z.infer<typeof replicationRule>>;
