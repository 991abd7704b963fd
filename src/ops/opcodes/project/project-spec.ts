/** Parameters, locks and helpers that the opcodes for projects (tenants) share. */

import type { StateView } from '../../../config/api.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { LockRequest, Project } from '../../../config/model.ts';
import {
  type BackupLimits,
  backup_limit_names,
  backupLimitsOf,
} from '../../../config/projects/backup-limits.ts';
import { type QuotaResource, quota_resources } from '../../../config/projects/usage.ts';
import type { RunContext } from '../../engine/op-context.ts';
import {
  integer,
  isObject,
  listOf,
  name,
  nullable,
  type Param,
  type Parsed,
  shorten,
  wrongInput,
} from '../../params.ts';
import { description } from '../common/description.ts';
import { cluster_shared, needGroup, needNetwork } from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';

type QuotaChanges = Readonly<Partial<Record<QuotaResource, number | null>>>;

const limit = nullable(integer(0, Number.MAX_SAFE_INTEGER));
const isLimit = ([key, value]: [string, unknown]): boolean =>
  quota_resources.some((resource) => resource === key) && limit.read(value) !== undefined;

const quota: Param<QuotaChanges> = {
  expected: `an object with any of ${quota_resources.join(', ')}, each a whole number (sizes in MiB) or null for no limit`,
  required: true,
  schema: {
    type: 'object',
    properties: Object.fromEntries(quota_resources.map((resource) => [resource, limit.schema])),
    additionalProperties: false,
  },
  read: (value) => (isObject(value) && Object.entries(value).every(isLimit) ? value : undefined),
};

const backup_ranges: ReadonlyMap<string, Param<number>> = new Map(
  backup_limit_names.map((key) => [key, integer(key === 'schedules' ? 0 : 1, 10_000)]),
);

const backup_limits: Param<Partial<BackupLimits>> = {
  expected: `an object with any of ${backup_limit_names.join(', ')}, each a whole number from 1 to 10000; schedules may also be 0`,
  required: true,
  schema: {
    type: 'object',
    properties: Object.fromEntries([...backup_ranges].map(([key, { schema }]) => [key, schema])),
    additionalProperties: false,
  },
  read: (value) =>
    isObject(value) &&
    Object.entries(value).every(([key, count]) => backup_ranges.get(key)?.read(count) === count)
      ? value
      : undefined,
};

const pools: Param<Readonly<Record<string, number | null>>> = {
  expected: 'an object with the quota of each storage pool to grant, a number of MiB or null for no limit',
  required: true,
  schema: { type: 'object', additionalProperties: limit.schema },
  read: (value) =>
    isObject(value) && Object.values(value).every((mib) => limit.read(mib) === mib)
      ? (value as Record<string, number | null>)
      : undefined,
};

const device_pools: typeof pools = {
  ...pools,
  expected: 'an object with the quota of each device pool to grant, a number of devices or null for no limit',
};

export const project_params = {
  project_name: name,
  description,
  quota: nullable(quota),
  networks: nullable(listOf(name, 256)),
  groups: nullable(listOf(name, 256)),
  backup_targets: nullable(listOf(name, 64)),
  backup_limits: nullable(backup_limits),
  pools: nullable(pools),
  revoke_pools: nullable(listOf(name, 256)),
  device_pools: nullable(device_pools),
  revoke_device_pools: nullable(listOf(name, 256)),
};
export type ProjectParams = Parsed<typeof project_params>;

type Settings = Pick<
  Project,
  | 'description'
  | 'quota'
  | 'networks'
  | 'groups'
  | 'backup_targets'
  | 'backup_limits'
  | 'pools'
  | 'device_pools'
>;

const unique = (items: readonly string[]): readonly string[] => [...new Set(items)];

type Grants = NonNullable<Project['pools']>;

/** @param whyNot Returns the error's text for a pool that is to be revoked, but is not granted. */
function changedGrants(
  grants: Grants,
  revoked: readonly string[] | null,
  whyNot: (pool: string) => string,
): Grants {
  const granted = new Map(Object.entries(grants));
  for (const pool of unique(revoked ?? []))
    if (!granted.delete(pool)) throw wrongInput(whyNot(shorten(pool)));
  return Object.fromEntries(granted);
}

const changedPools = (given: ProjectParams, present: Partial<Settings>): Grants =>
  changedGrants(
    { ...present.pools, ...given.pools },
    given.revoke_pools,
    (pool) =>
      `project ${given.project_name} has no grant of storage pool ${pool}; to keep it out of a default pool, give it a quota of 0 there`,
  );

const changedDevicePools = (given: ProjectParams, present: Partial<Settings>): Grants =>
  changedGrants(
    { ...present.device_pools, ...given.device_pools },
    given.revoke_device_pools,
    (pool) => `project ${given.project_name} has no grant of device pool ${pool}`,
  );

/**
 * Returns the settings that the request changes, in their stored form. Limits that the request does not
 * mention keep their values.
 */
export function givenSettings(
  state: StateView,
  given: ProjectParams,
  present: Partial<Settings>,
): Partial<Settings> {
  const limits = Object.entries({ ...present.quota, ...given.quota }).filter(([, value]) => value !== null);
  const groups = given.groups?.map((ref) => needGroup(state, ref).uuid);
  return {
    ...(given.description !== null && { description: given.description }),
    ...(given.quota && { quota: Object.fromEntries(limits) }),
    ...(given.networks && { networks: unique(given.networks.map((ref) => needNetwork(state, ref).uuid)) }),
    ...(groups && { groups: groups.length === 0 ? null : unique(groups) }),
    ...(given.backup_limits && { backup_limits: { ...backupLimitsOf(present), ...given.backup_limits } }),
    ...((given.pools || given.revoke_pools) && { pools: changedPools(given, present) }),
    ...((given.device_pools || given.revoke_device_pools) && {
      device_pools: changedDevicePools(given, present),
    }),
    ...(given.backup_targets && { backup_targets: unique(given.backup_targets) }),
  };
}

export function projectLocks({ project_name }: { readonly project_name: string }): readonly LockRequest[] {
  return [cluster_shared, { name: `project/${project_name}`, exclusive: true }];
}

/** Runs an opcode that consists of one command. A dry run gets the same refusal as a real one. */
export async function commitPlanned(ctx: RunContext, plan: (time: number) => JobCommand): Promise<null> {
  const command = await ctx.learn('command', () => {
    const planned = plan(ctx.wall());
    refuseEarly(ctx, planned);
    return planned;
  });
  await ctx.commit('commit', [command]);
  return null;
}
