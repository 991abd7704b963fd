/**
 * Declares the tables of the replicated state for replication to other clusters: the paired clusters (sites),
 * the replication rules and the replicated instances.
 */

import { table } from '../store/declare-table.ts';
import type { SiteReplica } from './replica.ts';
import type { ReplicationRule, Site } from './site.ts';

export const site_tables = {
  sites: table<Site>({ level: 4, limit: 8 }),
  replication_rules: table<ReplicationRule>({ level: 4, what: 'replication rules', limit: 64 }),
  site_replicas: table<SiteReplica>({ level: 4, what: 'replicated instances', limit: 2_000 }),
};
