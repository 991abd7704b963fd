/**
 * The schemas of a site, which is another cluster that this one is paired with, and of the rules that choose
 * which instances are replicated to it.
 */

import * as z from 'zod';
import { checkTargetName } from '../backups/backups.ts';
import * as is from '../field-schemas.ts';
import type { Immutable } from '../table-schema.ts';

export const siteName = z.string().refine((name) => checkTargetName(name) === null);

export const max_addresses = 16;

/**
 * The settings of a site, which this cluster's administrator controls. The other site can change only the
 * addresses of its own nodes.
 */
export const siteSettings = z.strictObject({
  /** `HOST:PORT` of some of the other site's nodes. */
  addresses: z.array(is.name).max(max_addresses),
  /**
   * The backup target that stores the backups received from that site (its recovery points), and nothing
   * else.
   */
  target: is.name,
  /**
   * The disk template for standbys, which are the stopped copies of that site's instances. If it is null, a
   * standby gets the original's template if that is enabled here, and otherwise the default template.
   */
  disk_template: z.nullable(is.name),
  /** Maps the name of a network or link at the other site to the one that is used here. */
  networks: z.record(is.name, is.name),
  /** Maps the name of a storage pool at the other site to the one that new standby disks get here. */
  pools: z.exactOptional(z.record(is.name, is.name)),
  /** The bandwidth limit for all transfers to that site together. 0 means unlimited. */
  bandwidth_mbit: is.count,
  /**
   * After this whole cluster was down, how long it waits to hear whether that site has taken over replicated
   * guests, before it starts them itself.
   */
  start_wait_s: is.count,
  /** Every recovery point is kept at least this long, whatever the other site asks for. */
  min_keep_s: is.count,
  /**
   * The seconds after which the recovery points of a removed instance expire, except for the newest. If this
   * is null, they never expire.
   */
  keep_removed_s: z.exactOptional(z.nullable(is.count)),
  /** Nothing is sent to that site, and nothing is accepted from it. */
  paused: z.boolean(),
});

export interface Site extends Immutable<z.infer<typeof siteSettings>> {
  readonly name: string;
  /** Null until the other cluster has joined. */
  readonly cluster_uuid: string | null;
  /** The encrypted pre-shared key of the connection to that site. */
  readonly key: string;
  /**
   * When the pairing token expires. It is only set while `key` is the token's key, which allows nothing but
   * pairing.
   */
  readonly token_expires?: number;
  /** The addresses of its nodes, as that site last reported them. */
  readonly announced?: readonly string[];
  readonly ctime: number;
}

/**
 * Whether the site is paired. That is not the case while it waits for the other cluster to use a pairing
 * token.
 */
export const isPaired = (site: Site): boolean =>
  site.cluster_uuid !== null && site.token_expires === undefined;

export const replicationSchedule = z.strictObject({
  every_s: z.int().min(10).max(604_800),
  /** The number of recovery points to keep. */
  keep: z.int().min(1).max(100),
});

export type ReplicationSchedule = Readonly<z.infer<typeof replicationSchedule>>;

export const replicationRule = replicationSchedule.extend({
  name: siteName,
  site: siteName,
  /** The rule covers the instances that have one of these tags, or all instances if the list is empty. */
  tags: z.array(is.tag).max(64),
  paused: z.boolean(),
});

export type ReplicationRule = Immutable<z.infer<typeof replicationRule>>;
