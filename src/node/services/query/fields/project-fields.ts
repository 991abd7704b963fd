/** The query fields of projects (tenants), and the field by which other objects name their project. */

import type { StateView } from '../../../../config/api.ts';
import { projectDevices } from '../../../../config/devices/pools.ts';
import type { Project } from '../../../../config/model.ts';
import { backupLimitsOf } from '../../../../config/projects/backup-limits.ts';
import { poolUsage, usablePools } from '../../../../config/projects/pool-usage.ts';
import type { Usage } from '../../../../config/projects/project-schemas.ts';
import {
  isSize,
  projectUsage,
  type QuotaResource,
  quota_resources,
} from '../../../../config/projects/usage.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { type Field, field, itemFields } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';

export interface ProjectRow extends Project {
  readonly state: StateView;
  readonly usage: () => Usage;
}

function projectRow(state: StateView, project: Project): ProjectRow {
  let usage: Usage | undefined;
  return { ...project, state, usage: () => (usage ??= projectUsage(state, project.name)) };
}

export function projectField<Row>(projectOf: (row: Row) => string | undefined): Field<Row> {
  return field(
    'project',
    'Project',
    'text',
    'The project that owns it, if any',
    (row) => projectOf(row) ?? '',
  );
}

const titles: Readonly<Record<QuotaResource, string>> = {
  instances: 'Instances',
  vcpus: 'VCPUs',
  memory: 'Memory',
  disk: 'Disk',
  addresses: 'Addresses',
};

function resourceFields(resource: QuotaResource): readonly Field<ProjectRow>[] {
  const kind = isSize(resource) ? 'unit' : 'number';
  const title = titles[resource];
  return [
    field(`usage.${resource}`, title, kind, `${title} in use`, (row) => row.usage()[resource]),
    field(`quota.${resource}`, `Max${title}`, kind, `${title} allowed`, (row) => row.quota[resource] ?? null),
  ];
}

const namesOf = (
  state: StateView,
  table: 'networks' | 'groups',
  uuids: readonly string[],
): readonly string[] => uuids.flatMap((uuid) => state.get(table, uuid)?.name ?? []);

const project_fields: readonly Field<ProjectRow>[] = [
  field('name', 'Project', 'text', 'Name', ({ name }) => name),
  ...itemFields<ProjectRow>('Project', (row) => ({ ...row, tags: [] })).filter(({ name }) => name !== 'tags'),
  field('description', 'Description', 'text', 'Description', ({ description }) => description),
  field('quota', 'Quota', 'other', 'Its limits, with sizes in MiB', ({ quota }) => quota),
  field('usage', 'Usage', 'other', 'What it uses, with sizes in MiB', (row) => row.usage()),
  ...quota_resources.flatMap(resourceFields),
  field(
    'pools',
    'Pools',
    'other',
    'Granted storage pools, each with its quota in MiB or null',
    ({ pools = {} }) => pools,
  ),
  field('pool_usage', 'PoolUsage', 'other', 'MiB that it uses in each storage pool', ({ state, name }) =>
    Object.fromEntries(poolUsage(state, name)),
  ),
  field('usable_pools', 'UsablePools', 'other', 'Storage pools that it may use', (row) =>
    usablePools(clusterOf(row.state), row).map(({ name }) => name),
  ),
  field(
    'device_pools',
    'DevicePools',
    'other',
    'Granted device pools, each with its quota or null',
    ({ device_pools = {} }) => device_pools,
  ),
  field(
    'device_usage',
    'DeviceUsage',
    'other',
    'Devices that it has of each device pool',
    ({ state, name }) => {
      const devices = state
        .find('instances', `project ${name}`)
        .flatMap((instance) => instance.devices ?? []);
      return Object.fromEntries(devices.map(({ pool }) => [pool, projectDevices(state, name, pool)]));
    },
  ),
  field('networks', 'Networks', 'other', 'Networks that it may use', (row) =>
    namesOf(row.state, 'networks', row.networks),
  ),
  field('groups', 'Groups', 'other', 'Node groups that it may use; empty if it may use all', (row) =>
    namesOf(row.state, 'groups', row.groups ?? []),
  ),
  field(
    'backup_targets',
    'BackupTargets',
    'other',
    'Backup targets that it may use',
    (row) => row.backup_targets,
  ),
  field(
    'backup_limits',
    'BackupLimits',
    'other',
    'The limits of its backup schedules and of its pruning',
    (row) => backupLimitsOf(row),
  ),
  field('grants', 'Grants', 'other', 'Its members and their roles', ({ grants }) => grants),
];

export const project_resource: Resource = createResource({
  what: 'project',
  access: 'everything',
  fields: project_fields,
  rows: ({ state }) => state.list('projects').map((project) => projectRow(state, project)),
  names: ({ name, uuid }) => [name, uuid],
});
