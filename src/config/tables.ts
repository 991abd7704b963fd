/** Collects the declarations of all tables of the replicated state. */

import { access_tables } from './access/tables.ts';
import { acme_tables } from './acme/tables.ts';
import { alert_tables } from './alerts/tables.ts';
import { backup_tables } from './backups/tables.ts';
import { cluster_tables } from './cluster/tables.ts';
import { device_tables } from './devices/tables.ts';
import { disk_tables } from './disks/tables.ts';
import { firewall_tables } from './firewall/tables.ts';
import { ha_tables } from './ha/tables.ts';
import { image_tables } from './images/tables.ts';
import { instance_tables } from './instances/tables.ts';
import { job_tables } from './jobs/tables.ts';
import { lifetime_tables } from './lifetimes/tables.ts';
import { network_tables } from './networks/tables.ts';
import { node_tables } from './nodes/tables.ts';
import { project_tables } from './projects/tables.ts';
import { site_tables } from './sites/tables.ts';
import { snapshot_tables } from './snapshots/tables.ts';
import { storage_tables } from './storage/tables.ts';
import type { TableDeclaration } from './store/declare-table.ts';
import { mergeUnique } from './store/merge-unique.ts';

const declared = mergeUnique([
  access_tables,
  acme_tables,
  alert_tables,
  backup_tables,
  cluster_tables,
  device_tables,
  disk_tables,
  firewall_tables,
  ha_tables,
  image_tables,
  instance_tables,
  job_tables,
  lifetime_tables,
  network_tables,
  node_tables,
  project_tables,
  site_tables,
  snapshot_tables,
  storage_tables,
]);

/** The names of all tables. Their order is part of the state hash, so a new table goes last. */
export const table_names = [
  'cluster',
  'groups',
  'nodes',
  'instances',
  'disks',
  'jobs',
  'steps',
  'tokens',
  'filters',
  'requests',
  'meta',
  'networks',
  'api_tokens',
  'users',
  'sessions',
  'snapshots',
  'images',
  'backup_targets',
  'backup_status',
  'backup_schedules',
  'failovers',
  'alert_targets',
  'alerts',
  'security_groups',
  'acme',
  'realms',
  'external_users',
  'projects',
  'sites',
  'replication_rules',
  'site_replicas',
  'lifetimes',
  'replica_comparisons',
  'replica_generations',
  'pending_removals',
  'pool_markers',
  'former_disks',
  'aside_replicas',
  'repair_attempts',
  'device_pools',
] as const satisfies readonly TableName[];

export type TableName = keyof typeof declared;
export type Tables = { [T in TableName]: NonNullable<(typeof declared)[T]['object']> };

/** A type error here means that a table is missing from `table_names`. */
export const tables: Readonly<Record<TableName, TableDeclaration>> = declared as Pick<
  typeof declared,
  (typeof table_names)[number]
>;
