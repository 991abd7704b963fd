/**
 * Defines the document in which a configuration backup stores a cluster's configuration. Later releases must
 * be able to read every version of the document. So if a stored object changes its shape, the document needs
 * a new version and a conversion in this file. testing/version-1.json is a fixed sample of version 1.
 */

import * as z from 'zod';
import type { StateView } from '../../../../config/api.ts';
import { identityOf } from '../../../../config/backups/backup-owner.ts';
import { runOfName } from '../../../../config/burnin/names.ts';
import { memberName } from '../../../../config/devices/pools.ts';
import { cluster_key } from '../../../../config/keys.ts';
import type { Cluster, Instance } from '../../../../config/model.ts';
import { whyReserved } from '../../../../config/sites/site-target.ts';
import type { TableName, Tables } from '../../../../config/tables.ts';

export const saved_tables = [
  'groups',
  'networks',
  'security_groups',
  'users',
  'realms',
  'api_tokens',
  'projects',
  'filters',
  'alert_targets',
  'backup_targets',
  'backup_schedules',
] as const;
export type SavedTable = (typeof saved_tables)[number];

/**
 * The tables that a configuration backup omits or saves only in part, each with the reason. A new table must
 * be added either here or to `saved_tables`.
 */
export const other_tables: Readonly<Record<Exclude<TableName, SavedTable>, string>> = {
  cluster: 'It is saved without its keys and certificates.',
  nodes: 'The hosts are lost. Their names, groups and tags are noted.',
  instances: 'They have their own backups. Their names, NICs and private OS parameters are noted.',
  images: 'Their files are lost. Their names are noted.',
  acme: 'The new cluster orders its own certificate. The document notes that ACME was in use.',
  disks: 'They are in the backups of their instances.',
  snapshots: 'They are lost with the disks.',
  tokens: 'Join tokens lead to the lost cluster.',
  sessions: 'Users log in again.',
  lifetimes: 'A restored token begins a new one.',
  external_users: 'Their provider must confirm them again.',
  replica_comparisons: 'They describe the lost disks.',
  pending_removals: 'They describe the lost disks.',
  aside_replicas: 'They describe the lost disks.',
  former_disks: 'They describe the lost disks.',
  device_pools: 'Their devices are lost with the hosts. Their names and members are noted.',
  pool_markers: 'They describe the storage of the lost hosts.',
  replica_generations: 'They describe the lost disks.',
  jobs: 'They are history.',
  steps: 'They are history.',
  repair_attempts: 'They are history.',
  requests: 'They are history.',
  failovers: 'They are history.',
  alerts: 'They are history.',
  backup_status: 'It is history.',
  sites: 'A new cluster must be paired again.',
  replication_rules: 'They belong to a pairing.',
  site_replicas: 'They belong to a pairing.',
  meta: 'Each cluster has its own counters.',
};

export interface SavedInstance extends Pick<Instance, 'name' | 'nics' | 'admin_state'> {
  readonly identity: string;
  readonly project: string | null;
  readonly osparams_private: Instance['osparams'];
}

export interface SavedDevicePool extends Pick<Tables['device_pools'], 'name' | 'is_tied'> {
  /** The name of a device is `NODE:ADDRESS`. */
  readonly devices: readonly { readonly name: string; readonly model: string }[];
}

export type ConfigDocument = { readonly [T in SavedTable]: readonly Tables[T][] } & {
  readonly format: 'skein-configuration';
  readonly version: 1;
  readonly time: number;
  /** The saved cluster's name for the backup target that holds this document. */
  readonly target: string;
  readonly cluster: Cluster;
  readonly nodes: readonly Pick<Tables['nodes'], 'uuid' | 'name' | 'group' | 'tags'>[];
  readonly instances: readonly SavedInstance[];
  readonly images: readonly string[];
  /** Undefined if there were none, and in the documents of earlier releases. */
  readonly device_pools?: readonly SavedDevicePool[];
  readonly acme: boolean;
};

/** Builds the document from the current state. The secrets in the result are still sealed (encrypted). */
export function documentOf(state: StateView, target: string, time: number): ConfigDocument {
  const {
    secrets_key: _key,
    cluster_domain_secret: _secret,
    rapi_pem: _pem,
    rapi_authority: _ca,
    ...cluster
  } = state.get('cluster', cluster_key)!;
  const tables: object = Object.fromEntries(saved_tables.map((table) => [table, state.list(table)]));
  const device_pools = state.list('device_pools').map(({ name, is_tied, members }) => ({
    name,
    is_tied,
    devices: members.map((member) => ({ name: memberName(state, member), model: member.model })),
  }));
  return {
    format: 'skein-configuration',
    version: 1,
    time,
    target,
    cluster,
    ...(tables as Pick<ConfigDocument, SavedTable>),
    // Leave out the backup targets that are reserved for replication with another cluster (a paired site). A
    // new pairing would adopt such a target, although its directory was lost with the hosts.
    backup_targets: state
      .list('backup_targets')
      .filter(({ name }) => whyReserved(state.list('sites'), name) === null),
    nodes: state.list('nodes').map(({ uuid, name, group, tags }) => ({ uuid, name, group, tags })),
    instances: state
      .list('instances')
      .filter(({ burnin }) => !burnin)
      .map((instance) => {
        const { name, nics, admin_state, project = null, osparams_private = {} } = instance;
        return { name, identity: identityOf(instance), project, admin_state, nics, osparams_private };
      }),
    images: state.list('images').flatMap(({ name }) => (runOfName(name) === null ? name : [])),
    ...(device_pools.length > 0 && { device_pools }),
    acme: state.count('acme') > 0,
  };
}

const header = z.object({ format: z.literal('skein-configuration'), version: z.int() });

/**
 * Parses a document and checks only its header. The caller must have authenticated the text. The objects are
 * validated later, by the commands that restore them.
 * @throws Error if the text is not a configuration backup of a known version.
 */
export function parseDocument(text: string): ConfigDocument {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    // The parser's message would quote the text, which has secrets.
  }
  const { data } = header.safeParse(value);
  if (data === undefined) throw new Error('the file is not a configuration backup');
  if (data.version !== 1)
    throw new Error(
      `the configuration backup has format version ${data.version}; install a newer release of Skein`,
    );
  return value as ConfigDocument;
}
