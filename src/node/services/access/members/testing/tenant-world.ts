/**
 * A fake cluster with the real access rules and job engine, for tests of what the members of a project
 * (tenant) may do. The test user belongs to the project `shop`.
 */

import assert from 'node:assert/strict';
import type { OpInput } from '../../../../../config/model.ts';
import type { Role } from '../../../../../config/projects/project-schemas.ts';
import { createJobEngine } from '../../../../../ops/engine/engine.ts';
import { opcodes } from '../../../../../ops/opcodes/registry.ts';
import { addVault } from '../../../../../ops/testing/backup-scenarios.ts';
import { createFakeWorld, type FakeWorld } from '../../../../../ops/testing/fake-world.ts';
import { ended, settle } from '../../../../../ops/testing/harness.ts';
import { putSchedule } from '../../../../../ops/testing/schedule-scenarios.ts';
import { HttpError } from '../../../../base/api/http-error.ts';
import { permitJobs } from '../../token-jobs.ts';

export type RoleList = Readonly<Record<string, Role>>;

export const creation = {
  OP_ID: 'OP_INSTANCE_CREATE',
  mode: 'create',
  no_install: true,
  start: false,
  disk_template: 'file',
  disks: [{ size: 128 }],
  nics: [],
};

export async function asRoot(world: FakeWorld, ...ops: readonly OpInput[]): Promise<void> {
  for (const op of ops) assert.match(await outcomeOf(world, world.submitWith({}, op)), /^success/);
}

/** The job's status, followed by its results and its log. */
export async function outcomeOf(world: FakeWorld, id: number): Promise<string> {
  await settle(world, () => ended(world, id));
  const { status, ops } = world.job(id);
  return `${status} ${JSON.stringify(ops.map(({ result, log }) => [result, log.map((line) => line[3])]))}`;
}

/**
 * Submits an opcode as a member with these roles, and returns the job ID.
 * @param after The ID of a job that the new job waits for.
 */
export function submitAs(
  world: FakeWorld,
  op: OpInput,
  roles: RoleList = { shop: 'admin' },
  after?: number,
): number {
  const { state } = world;
  const who = {
    token: { name: 'ann', uuid: 'ann', rights: [] },
    roles: new Map(Object.entries(roles)),
    state,
  };
  const [job] = permitJobs(who, { jobs: [{ ops: [op], priority: 0, reason: [] }] }).jobs;
  const jobs = [{ ...job!, depends: after === undefined ? [] : [{ job: after, states: [] }] }];
  return (world.apply({ type: 'job-submit', time: 1, request_id: `m${state.index}`, jobs }) as number[])[0]!;
}

/** Like {@link outcomeOf}, or the HTTP status and the message of a refusal. */
export async function asMember(world: FakeWorld, op: OpInput, roles?: RoleList): Promise<string> {
  try {
    return await outcomeOf(world, submitAs(world, op, roles));
  } catch (error) {
    if (error instanceof HttpError) return `${error.status} ${error.message}`;
    throw error;
  }
}

function network(network_name: string, n: number): readonly OpInput[] {
  return [
    { OP_ID: 'OP_NETWORK_ADD', network_name, network: `10.1.${n}.0/24`, gateway: `10.1.${n}.1` },
    {
      OP_ID: 'OP_NETWORK_CONNECT',
      network_name,
      group_name: 'default',
      network_mode: 'bridged',
      network_link: `br${n}`,
    },
  ];
}

/**
 * Returns the opcodes that create one object of each kind for the project, with names that begin with the
 * prefix.
 */
function objects(prefix: string, project: string | null, n: number): readonly OpInput[] {
  const instance_name = `${prefix}-vm.example.org`;
  const settings = {
    networks: ['lan', `${prefix}-net`],
    groups: ['default'],
    backup_targets: ['vault'],
    device_pools: { [`${prefix}-gpu`]: 1 },
  };
  const disks = ['root', 'spare'].map((name) => ({ size: 128, name: `${prefix}-${name}` }));
  return [
    ...network(`${prefix}-net`, n),
    { OP_ID: 'OP_DEVICE_POOL_ADD', pool_name: `${prefix}-gpu`, devices: [`n1:0000:4${n}:00.0`] },
    ...(project === null ? [] : [{ OP_ID: 'OP_PROJECT_ADD', project_name: project, ...settings }]),
    { OP_ID: 'OP_IMAGE_ADD', image_name: `${prefix}-image`, source: '/srv/image', node_name: 'n1', project },
    { OP_ID: 'OP_FIREWALL_ADD', firewall_name: `${prefix}-group`, project },
    {
      ...creation,
      instance_name,
      project,
      disks,
      tags: ['old'],
      nics: [{ network: 'lan', ip: `10.1.0.1${n}`, name: `${prefix}-nic` }],
    },
    { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name, disks: [['detach', 1, {}]] },
    { OP_ID: 'OP_SNAPSHOT_CREATE', instance_name, snapshot_name: `${prefix}-snap` },
  ];
}

/** Creates a world with only the project `shop`, whose objects are called `own-…`. */
export async function worldOfOneTenant(): Promise<FakeWorld> {
  const world = createFakeWorld(1);
  const ports = world.ports();
  // Use real UUID syntax, because the access rules distinguish UUIDs from names by their format.
  // Both ends differ, because the copy of a disk keeps the beginning of its UUID.
  const uuid = (): string => {
    const number = ports.uuid().replace('uuid-', '').padStart(8, '0');
    return `${number}-0000-4000-8000-0000${number}`;
  };
  const engine = createJobEngine({ ...ports, uuid }, opcodes);
  world.onApplied(() => engine.wake());
  engine.start(1);
  addVault(world);
  world.apply({
    type: 'user-add',
    time: 1,
    user: { name: 'bob', uuid: 'bob', password_hash: 'none', rights: ['*:read'], totp: null },
  });
  world.apply({
    type: 'cluster-set',
    time: 1,
    changes: { require_authentication: true, enabled_hypervisors: ['kvm', 'fake'] },
  });
  await asRoot(
    world,
    { OP_ID: 'OP_CLUSTER_SET_PARAMS', ipolicy: { 'vcpu-ratio': 100 } },
    ...network('lan', 0),
    ...objects('own', 'shop', 1),
  );
  putSchedule(world, { name: 'own-schedule', project: 'shop', tags: ['old'] });
  return world;
}

/** Adds the project `other` with the objects `other-…`, and the objects `loose-…` in no project. */
export async function addNeighbors(world: FakeWorld): Promise<FakeWorld> {
  await asRoot(
    world,
    ...objects('other', 'other', 2),
    ...objects('loose', null, 3),
    { OP_ID: 'OP_GROUP_ADD', group_name: 'loose-nodes' },
    { OP_ID: 'OP_BACKUP_TARGET_ADD', target: 'loose-vault', kind: 'shared', location: '/srv/loose' },
  );
  putSchedule(world, { name: 'other-schedule', project: 'other' });
  putSchedule(world, { name: 'loose-schedule', target: 'loose-vault' });
  return world;
}
