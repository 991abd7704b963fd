/** The query fields of the cluster itself. This resource has a single row. */

import { cluster_parameter_list } from '../../../../config/cluster/cluster-parameters.ts';
import { fillIPolicy } from '../../../../config/cluster/ipolicy.ts';
import { pausedUntil } from '../../../../config/ha/watcher-pause.ts';
import { meta_key } from '../../../../config/keys.ts';
import type { Cluster, Node } from '../../../../config/model.ts';
import type { ValueType } from '../../../../config/value-types.ts';
import { version } from '../../../base/host/version.ts';
import { clusterInfo } from '../../rapi/routes/cluster-info.ts';
import type { QueryContext } from '../context.ts';
import { type Field, field, itemFields } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import type { FieldKind } from '../types.ts';

const kinds: Readonly<Record<ValueType['kind'], FieldKind>> = {
  boolean: 'bool',
  integer: 'number',
  number: 'number',
  choice: 'text',
  text: 'text',
  structured: 'other',
};

/** Fields that are returned as they are stored. */
const stored: readonly (readonly [name: keyof Cluster, title: string, kind: FieldKind, doc: string])[] = [
  ['cluster_name', 'Name', 'text', 'Cluster name'],
  ['primary_ip_family', 'PrimaryIPFamily', 'number', '2 for IPv4, 10 for IPv6'],
  ...cluster_parameter_list
    .filter(([name]) => name !== 'ipolicy')
    .map(([name, { title, type, help }]) => {
      // This field keeps the kind `other`, because existing clients expect it.
      const kind = name === 'instance_communication_network' ? 'other' : kinds[type.kind];
      return [name, title, kind, help] as const;
    }),
  ['generation', 'Generation', 'number', 'Generation of the cluster; incremented by each "cluster recover"'],
  ['feature_level', 'FeatureLevel', 'number', 'Feature level that every node must support'],
];

/** Fields that have the same values as in `/2/info`. */
const of_info = [
  ['software_version', 'SoftwareVersion', 'text', 'Ganeti version that Skein is compatible with'],
  ['protocol_version', 'ProtocolVersion', 'number', 'Protocol version of that Ganeti release'],
  ['config_version', 'ConfigVersion', 'number', 'Configuration version of that Ganeti release'],
  ['os_api_version', 'OsApiVersion', 'number', 'Highest supported OS API version'],
  ['export_version', 'ExportVersion', 'number', 'Export format version of that Ganeti release'],
  ['vcs_version', 'VCSVersion', 'text', 'Skein version'],
  ['architecture', 'ArchInfo', 'other', 'Word size and CPU architecture'],
] as const;

const leader = ({ state, leader: member }: QueryContext): Node | undefined =>
  state.list('nodes').find((node) => node.member === member);

export const cluster_fields: readonly Field<QueryContext>[] = [
  field('name', 'Name', 'text', 'Cluster name', ({ cluster }) => cluster.cluster_name),
  ...itemFields<QueryContext>('Cluster', ({ cluster }) => cluster),
  ...stored.map(([name, title, kind, doc]) =>
    field<QueryContext>(name, title, kind, doc, ({ cluster }) => cluster[name] ?? null),
  ),
  field('ipolicy', 'InstancePolicy', 'other', 'Instance policy limitations (merged)', ({ cluster }) =>
    fillIPolicy(cluster, null),
  ),
  field('master', 'Master', 'text', 'Name of the leader node', (context) => leader(context)?.name),
  field('master_node', 'Master', 'text', 'Name of the leader node', (context) => leader(context)?.name),
  ...of_info.map(([name, title, kind, doc]) =>
    field<QueryContext>(name, title, kind, doc, ({ cluster }) => clusterInfo(cluster, null, version)[name], {
      part: true,
    }),
  ),
  field(
    'drain_flag',
    'QueueDrained',
    'bool',
    'Whether new jobs are refused',
    ({ state }) => state.get('meta', meta_key)?.queue_drained === true,
  ),
  field(
    'watcher_pause',
    'WatcherPause',
    'timestamp',
    'Time until which automatic instance restarts are paused',
    ({ cluster, wall_s }) => pausedUntil(cluster.tags, wall_s),
    { part: true },
  ),
  field(
    'storage_pools',
    'StoragePools',
    'other',
    'The named storage pools: uuid, name, kind, location and nodes (null for all) of each',
    ({ cluster, state }) =>
      (cluster.storage_pools ?? []).map((pool) => ({
        ...pool,
        nodes: pool.nodes?.map((uuid) => state.get('nodes', uuid)?.name) ?? null,
      })),
    { part: true },
  ),
  field('nodes', 'Nodes', 'number', 'Number of nodes', ({ state }) => state.count('nodes')),
  field('instances', 'Instances', 'number', 'Number of instances', ({ state }) => state.count('instances')),
];

export const cluster_resource: Resource = createResource({
  what: 'cluster',
  access: 'cluster',
  fields: cluster_fields,
  rows: (context) => (context.state.count('cluster') === 0 ? [] : [context]),
  names: ({ cluster }) => [cluster.cluster_name, cluster.uuid],
});
