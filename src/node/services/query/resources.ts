/** Every kind of object that can be queried. */

import type { StateView } from '../../../config/api.ts';
import { jobKey } from '../../../config/keys.ts';
import { normalizeName } from '../../../config/validate.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import { cluster_fields } from './fields/cluster-fields.ts';
import { firewall_fields } from './fields/firewall-fields.ts';
import { group_fields } from './fields/group-fields.ts';
import { image_fields, imageRows } from './fields/image-fields.ts';
import { instance_fields } from './fields/instance-fields.ts';
import { type JobRow, job_fields, lock_fields, withProjectName } from './fields/job-fields.ts';
import { filter_fields, network_fields } from './fields/network-fields.ts';
import { node_fields } from './fields/node-fields.ts';
import { os_fields, osRows } from './fields/os-fields.ts';
import { disk_fields, export_fields, exportRows, tag_fields, tagRows } from './fields/other-fields.ts';
import { project_fields, projectRow } from './fields/project-fields.ts';
import { provider_fields, providerRows } from './fields/provider-fields.ts';
import { replication_fields } from './fields/replication-fields.ts';
import { schedule_fields } from './fields/schedule-fields.ts';
import { snapshot_fields, snapshotRows } from './fields/snapshot-fields.ts';
import { InstanceRow } from './instance-row.ts';
import { locksWithWaiters } from './lock-waiters.ts';
import { networkRow } from './network-row.ts';
import { createResource, type Resource } from './resource.ts';
import type { QueryKind } from './types.ts';

const most_namesakes = 10;

function jobOf(state: StateView, id: string): JobRow | undefined {
  const job = /^\d{1,12}$/.test(id) ? state.get('jobs', jobKey(Number(id))) : undefined;
  return job && withProjectName(state, job);
}

export const resources: Readonly<Record<QueryKind, Resource>> = {
  cluster: createResource({
    what: 'cluster',
    access: 'cluster',
    fields: cluster_fields,
    rows: (context) => (context.state.count('cluster') === 0 ? [] : [context]),
    names: ({ cluster }) => [cluster.cluster_name, cluster.uuid],
  }),
  group: createResource({
    what: 'group',
    access: { kind: 'group', field: 'name' },
    fields: group_fields,
    rows: (context) => context.state.list('groups').map((group) => ({ context, group })),
    names: ({ group }) => [group.name, group.uuid],
  }),
  node: createResource({
    what: 'node',
    access: { kind: 'node', field: 'name' },
    fields: node_fields,
    rows: (context) => context.state.list('nodes').map((node) => ({ context, node })),
    names: ({ node }) => [node.name, node.uuid],
  }),
  instance: createResource({
    what: 'instance',
    access: { kind: 'instance', field: 'name' },
    fields: instance_fields,
    rows: (context) => context.state.list('instances').map((instance) => new InstanceRow(context, instance)),
    names: ({ instance }) => [instance.name, instance.uuid],
    one(context, name) {
      const instance = findNamedInstance(context.state, name);
      return instance && new InstanceRow(context, instance);
    },
    equal(context, field, value) {
      if (typeof value !== 'string' || (field !== 'name' && field !== 'uuid')) return null;
      const { state } = context;
      const found =
        field === 'uuid'
          ? [state.get('instances', value)]
          : [
              ...state.find('instances', `name ${normalizeName(value)}`),
              ...state.find('instances', `short ${normalizeName(value)}`),
            ];
      // Repeated in each part of a filter, a short name of many would cost more than one pass.
      if (found.length > most_namesakes) return null;
      return found.flatMap((instance) => (instance ? new InstanceRow(context, instance) : []));
    },
  }),
  disk: createResource({
    what: 'disk',
    access: 'everything',
    fields: disk_fields,
    rows: (context) => context.state.list('disks').map((disk) => ({ context, disk })),
    names: ({ disk }) => (disk.name === null ? [disk.uuid] : [disk.uuid, disk.name]),
    ordered: true,
  }),
  job: createResource({
    what: 'job',
    access: { kind: 'job', field: 'reason' },
    fields: job_fields,
    rows: ({ state, jobs }) => (jobs ?? state.list('jobs')).map((job) => withProjectName(state, job)),
    names: ({ id }) => [String(id)],
    one: ({ state }, name) => jobOf(state, name),
    equal({ state, jobs }, field, value) {
      if (jobs || field !== 'id' || typeof value !== 'number') return null;
      const job = jobOf(state, String(value));
      return job ? [job] : [];
    },
    ordered: true,
  }),
  lock: createResource({
    what: 'lock',
    access: 'everything',
    fields: lock_fields,
    rows: ({ state }) => locksWithWaiters(state),
    names: ({ name }) => [name],
  }),
  os: createResource({
    what: 'os',
    access: 'cluster',
    fields: os_fields,
    rows: osRows,
    names: ({ name, variants }) => [name, ...variants.map((variant) => `${name}+${variant}`)],
  }),
  tag: createResource({
    what: 'tag',
    access: 'everything',
    fields: tag_fields,
    rows: ({ state }) => tagRows(state),
    names: ({ name }) => [name],
    ordered: true,
  }),
  network: createResource({
    what: 'network',
    access: { kind: 'network', field: 'name' },
    fields: network_fields,
    rows: ({ state }) => state.list('networks').map((network) => networkRow(state, network)),
    names: ({ name, uuid }) => [name, uuid],
  }),
  firewall: createResource({
    what: 'firewall',
    access: 'everything',
    fields: firewall_fields,
    rows: ({ state }) => state.list('security_groups').map((group) => ({ ...group, state })),
    names: ({ name, uuid }) => [name, uuid],
  }),
  project: createResource({
    what: 'project',
    access: 'everything',
    fields: project_fields,
    rows: ({ state }) => state.list('projects').map((project) => projectRow(state, project)),
    names: ({ name, uuid }) => [name, uuid],
  }),
  snapshot: createResource({
    what: 'snapshot',
    access: { kind: 'instance', field: 'instance' },
    fields: snapshot_fields,
    rows: ({ state }) => snapshotRows(state),
    ordered: true,
    names: ({ instance_name, name, uuid }) => [`${instance_name}/${name}`, uuid],
  }),
  image: createResource({
    what: 'image',
    access: 'cluster',
    fields: image_fields,
    rows: ({ state }) => imageRows(state),
    names: ({ name, uuid }) => [name, uuid],
  }),
  schedule: createResource({
    what: 'schedule',
    access: 'everything',
    fields: schedule_fields,
    rows: ({ state }) => state.list('backup_schedules').map((schedule) => ({ ...schedule, state })),
    names: ({ name }) => [name],
  }),
  replication: createResource({
    what: 'replication',
    access: 'everything',
    fields: replication_fields,
    rows: ({ state }) => state.list('replication_rules').map((rule) => ({ ...rule, state })),
    names: ({ name }) => [name],
  }),
  filter: createResource({
    what: 'filter',
    access: 'cluster',
    fields: filter_fields,
    rows: ({ state }) => state.list('filters'),
    names: ({ uuid }) => [uuid],
  }),
  export: createResource({
    what: 'export',
    access: 'everything',
    fields: export_fields,
    rows: exportRows,
    names: ({ node }) => [node],
  }),
  extstorage: createResource({
    what: 'extstorage',
    access: 'everything',
    fields: provider_fields,
    rows: providerRows,
    names: ({ name }) => [name],
  }),
};
