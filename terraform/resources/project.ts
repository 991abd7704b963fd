/** The Terraform resource `skein_project`. */

import { dnKey } from '../../src/config/access/distinguished-names.ts';
import type { OpInput } from '../../src/config/model.ts';
import { backup_limit_names } from '../../src/config/projects/backup-limits.ts';
import type { Quota } from '../../src/config/projects/project-schemas.ts';
import { JobFailed } from '../cluster/jobs.ts';
import { queryRow } from '../cluster/query.ts';
import type { Session } from '../cluster/session.ts';
import { type Attributes, integer, map, mapValues, set, text, type Values } from '../model/attributes.ts';
import { changedEntries, changedKeys, isEmpty, missingFrom } from '../model/compare.ts';
import { byJobs, type Named, type Resource } from './resource.ts';

type Project = Named & {
  readonly networks: readonly string[];
  readonly grants?: Values;
  readonly pools?: Values | null;
  readonly device_pools?: Values | null;
};
type Row = Named & { quota: Quota; usage: Quota; grants: readonly { member: string; role: string }[] };

const limits: Readonly<Record<keyof Quota, string>> = {
  instances: 'max_instances',
  vcpus: 'max_vcpus',
  memory: 'max_memory_mib',
  disk: 'max_disk_mib',
  addresses: 'max_addresses',
};

const settings: Attributes = {
  description: text('Free text.', { default: '' }),
  max_instances: integer('The quota of instances. A resource without a quota has no limit.'),
  max_vcpus: integer('The quota of virtual CPUs.'),
  max_memory_mib: integer('The quota of memory.'),
  max_disk_mib: integer('The quota of disk space, including snapshots and images.'),
  max_addresses: integer('The quota of IP addresses.'),
  networks: set('The networks that its instances may use.', { default: [], refers: ['network'] }),
  node_groups: set('The node groups that its instances may be placed in. An empty set allows all.', {
    default: [],
  }),
  backup_targets: set('The backup targets that its members may use.', { default: [] }),
  pools: map(
    'The storage pools that it is granted, each with its quota in MiB or `none`. If it is set, all other grants of pools are revoked.',
    { chosen: true },
  ),
  device_pools: map(
    'The device pools that it is granted, each with a number of devices or `none`. If it is set, all other grants of device pools are revoked.',
    { chosen: true },
  ),
  backup_schedules: integer('How many backup schedules it may have.', { chosen: true }),
  backup_runs_per_day: integer('How often one of its schedules may run in a day.', { chosen: true }),
  backup_min_keep: integer("How many of an instance's newest backups it can never prune.", { chosen: true }),
  backup_max_keep: integer('The largest sum of the retention counts of one of its schedules.', {
    chosen: true,
  }),
};

const backupLimits = (project: Values): Values =>
  Object.fromEntries(backup_limit_names.map((key) => [key, project[`backup_${key}`] ?? undefined]));

const quota_units = { pools: 'MiB', device_pools: 'devices' };

/** Only what differs is sent, because grants of storage pools need feature level 6, and of device pools 7. */
function poolChanges(kind: keyof typeof quota_units, project: Values, { [kind]: wanted }: Project): Values {
  if (!wanted) return {};
  function poolLimit(text: unknown, pool: string): number | null {
    if (text === 'none') return null;
    if (/^\d+$/.test(String(text))) return Number(text);
    throw new Error(
      `the quota of pool ${pool} is ${text}: expected a number of ${quota_units[kind]}, or "none"`,
    );
  }
  const present = (project[kind] ?? {}) as Values;
  const changed = Object.entries(wanted).filter(([pool, limit]) => limit !== present[pool]);
  const revoked = missingFrom(Object.keys(wanted), Object.keys(present));
  return {
    ...(changed.length > 0 && { [kind]: mapValues(Object.fromEntries(changed), poolLimit) }),
    ...(revoked.length > 0 && { [`revoke_${kind}`]: revoked }),
  };
}

const quotaTexts = (grants: unknown): Values =>
  mapValues((grants ?? {}) as Values, (limit) => String(limit ?? 'none'));

function store(OP_ID: string, wanted: Project, present: Values = {}): OpInput {
  const { name, description, networks, node_groups, backup_targets } = wanted;
  const quota = mapValues(limits, (attribute) => wanted[attribute]);
  // Only what differs is sent, because these limits need feature level 5.
  const backup_limits = changedEntries(backupLimits(present), backupLimits(wanted), null);
  return {
    OP_ID,
    project_name: name,
    description,
    quota,
    networks,
    groups: node_groups,
    backup_targets,
    ...poolChanges('pools', present, wanted),
    ...poolChanges('device_pools', present, wanted),
    ...(!isEmpty(backup_limits) && { backup_limits }),
  };
}

/** Roles are revoked last, because a moment without a role would remove the tokens that depend on it. */
function grantChanges(present: Values, { name, grants = {} }: Project): OpInput[] {
  for (const [member, role] of Object.entries(grants)) {
    if (!/^(user|group:[^:]+):./.test(member))
      throw new Error(`write the member ${member} as user:NAME or group:REALM:NAME`);
    if (role === 'none') throw new Error(`to give ${member} no role, leave it out of grants`);
    // Revoking the old spelling of an LDAP group would also revoke the new one.
    const old = Object.keys(present).find((each) => !(each in grants) && dnKey(each) === dnKey(member));
    if (old?.includes('=')) throw new Error(`write the member ${member} as ${old}`);
  }
  return Object.entries(changedEntries(present, grants, 'none'))
    .sort(([, one], [, other]) => Number(one === 'none') - Number(other === 'none'))
    .map(([member, role]) => ({ OP_ID: 'OP_PROJECT_GRANT', project_name: name, member, role }));
}

const actions = byJobs<Project>({
  create: (wanted) => [store('OP_PROJECT_ADD', wanted), ...grantChanges({}, wanted)],
  update: (present, wanted) => [
    ...(changedKeys(settings, present, wanted).length > 0
      ? [store('OP_PROJECT_SET_PARAMS', wanted, present)]
      : []),
    ...grantChanges(present.grants ?? {}, wanted),
  ],
  remove: ({ name }) => [{ OP_ID: 'OP_PROJECT_REMOVE', project_name: name }],
});

/** Leaves out the networks, pools and realms that the same apply has yet to create. */
function checkable({ pending, managed }: Session, wanted: Project): Project {
  const exists = (key: string): boolean => !pending.has(key) || managed.has(key);
  const grants = Object.entries(wanted.grants ?? {}).filter(([member]) =>
    exists(`skein_realm/${member.split(':')[1]}`),
  );
  const networks = wanted.networks.filter((name) => exists(`skein_network/${name}`));
  const existing = (type: string, pools: Values | null = null): Values | null =>
    pools && Object.fromEntries(Object.entries(pools).filter(([name]) => exists(`${type}/${name}`)));
  return {
    ...wanted,
    networks,
    pools: existing('skein_storage_pool', wanted.pools),
    device_pools: existing('skein_device_pool', wanted.device_pools),
    grants: Object.fromEntries(grants),
  };
}

export const project: Resource<Project> = {
  type: 'skein_project',
  about: 'The objects, the quota and the members of a team.',
  id_field: 'uuid',
  attributes: {
    id: text('The UUID.', { output: true }),
    name: text('The name of the project.', { required: true, replaces: true }),
    ...settings,
    grants: map(
      'The role of each `user:NAME` and `group:REALM:NAME`: `viewer`, `operator` or `admin`. If it is set, all other members are removed.',
      { chosen: true, refers: ['realm'] },
    ),
  },
  status: {
    usage: map('The `instances`, `vcpus`, `memory`, `disk` and `addresses` that it uses. Sizes are in MiB.'),
  },
  async read(session, key) {
    const fields = [
      'uuid',
      'name',
      'description',
      'quota',
      'usage',
      'networks',
      'groups',
      'backup_targets',
      'backup_limits',
      'pools',
      'device_pools',
      'grants',
    ];
    const row = await queryRow<Row>(session, 'project', fields, key);
    if (!row) return null;
    return {
      ...row,
      ...Object.fromEntries(
        Object.entries(limits).map(([resource, attribute]) => [
          attribute,
          row.quota[resource as keyof Quota],
        ]),
      ),
      ...Object.fromEntries(
        Object.entries(row['backup_limits'] ?? {}).map(([key, limit]) => [`backup_${key}`, limit]),
      ),
      id: String(row['uuid']),
      node_groups: row['groups'],
      pools: quotaTexts(row['pools']),
      device_pools: quotaTexts(row['device_pools']),
      usage: mapValues(row.usage, String),
      grants: Object.fromEntries(row.grants.map(({ member, role }) => [member, role])),
    };
  },
  ...actions,
  checkCreate: (context, wanted) => actions.checkCreate(context, checkable(context.session, wanted)),
  checkUpdate: (context, present, wanted) =>
    actions.checkUpdate(context, present, checkable(context.session, wanted)),
  create: (context, wanted) =>
    actions.create(context, wanted).catch(async (error: unknown) => {
      // A grant has failed after the project was created. Remove the project, because it will not be in the
      // state.
      if (error instanceof JobFailed && error.op > 0) await actions.remove(context, wanted);
      throw error;
    }),
};
