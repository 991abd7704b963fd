/**
 * Tests that an operation on one instance, node or network reads no more instances, disks and jobs in a large
 * cluster than in a small one.
 */

import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { isKnownDisk } from '../../../config/copies/volumes.ts';
import { default_ha } from '../../../config/defaults.ts';
import { jobKey } from '../../../config/keys.ts';
import { limits } from '../../../config/limits.ts';
import type { OpInput } from '../../../config/model.ts';
import { Table } from '../../../config/store/table.ts';
import { accept, init, stateWith, submit } from '../../../config/testing/fixtures.ts';
import { createFakeWorld, node_uuid } from '../../../ops/testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../../ops/testing/harness.ts';
import { createTestEnv, settled } from '../../../runtime/testing/env.ts';
import type { Bearer } from '../../base/api/bearer.ts';
import { createHaLoop } from '../../cluster/ha/ha-loop.ts';
import { permitOp } from '../access/token-ops.ts';
import type { QueryKind } from '../query/fields/index.ts';
import { resources } from '../query/fields/index.ts';
import type { QueryFilter } from '../query/types.ts';

let count = 0;

function counted(row: unknown): unknown {
  if (row instanceof Object && ('owner_log' in row || 'logical_id' in row || 'request_id' in row)) count += 1;
  return row;
}

/**
 * Caches the proxy of each list, because readers rely on a list's identity to detect that nothing has
 * changed.
 */
const counting = new WeakMap<object, readonly unknown[]>();

function countingList(list: readonly unknown[]): readonly unknown[] {
  if (!counting.has(list))
    counting.set(list, new Proxy(list, { get: (rows, at) => counted(Reflect.get(rows, at)) }));
  return counting.get(list)!;
}

/**
 * Counts the instances, disks, jobs and requests that the tables return during `work`. Of a list, only the
 * elements that are accessed count.
 */
async function rowsRead(work: () => unknown): Promise<number> {
  count = 0;
  const { get, find, list } = Table.prototype;
  mock.method(Table.prototype, 'get', function (this: Table<unknown>, key: string) {
    return counted(get.call(this, key));
  });
  mock.method(Table.prototype, 'find', function (this: Table<unknown>, term: string) {
    return countingList(find.call(this, term));
  });
  mock.method(Table.prototype, 'list', function (this: Table<unknown>) {
    return countingList(list.call(this));
  });
  try {
    await work();
    return count;
  } finally {
    mock.reset();
  }
}

/**
 * For each operation whose reads grow with the cluster, returns the additional rows per additional instance.
 */
async function growth(
  costsOf: (others: number) => Promise<ReadonlyMap<string, number>>,
): Promise<Record<string, number>> {
  const [small, large] = [await costsOf(10), await costsOf(110)];
  const per_instance = [...large].map(([what, rows]) => [what, (rows - small.get(what)!) / 100] as const);
  return Object.fromEntries(per_instance.filter(([, rows]) => rows !== 0));
}

/**
 * Returns the number of rows that each operation reads.
 * @param others The number of unrelated instances, each with one disk, on an unrelated node. There are as
 * many old jobs.
 * @param apart Whether that node is in a separate group.
 */
async function costs(others: number, apart: boolean): Promise<ReadonlyMap<string, number>> {
  const world = createFakeWorld(4);
  const { state } = world;
  for (let at = 0; at < others; at++) world.addInstance(`other${at}`, { node: node_uuid(3), up: false });
  for (let at = 0; at < others; at++)
    accept(state, { type: 'job-cancel', time: 1, job: world.submit([{ OP_ID: 'OP_TEST_DELAY' }])[0]! });
  const [first = '', second, third, spare] = state.list('nodes').map(({ name }) => name);
  const engine = lead(world, 1);
  const found = new Map<string, number>();
  const note = async (what: string, work: () => unknown) => found.set(what, await rowsRead(work));
  const run = (op: OpInput) =>
    note(op.OP_ID, async () => {
      const [id] = world.submit([op]);
      await settle(world, () => ended(world, id!));
      assert.equal(world.job(id!).status, 'success', JSON.stringify(world.job(id!).ops));
    });
  const onWeb = (verb: string, more = {}) =>
    run({ OP_ID: `OP_INSTANCE_${verb}`, instance_name: 'web', ...more });
  const query = (kind: QueryKind, name: string, ...fields: string[]) =>
    note(`query of ${kind}`, () =>
      resources[kind]
        .prepare(fields, null, [name])
        .run({ state, live: new Map(), leader: 1, voters: [1], wall_s: 1 }),
    );
  const filtered = (kind: QueryKind, filter: QueryFilter | null, ...names: string[]) =>
    note(`query of ${kind} ${filter ?? names}`, () =>
      resources[kind]
        .prepare(resources[kind].whole, filter, names)
        .run({ state, live: new Map(), leader: 1, voters: [1], wall_s: 1 }),
    );
  const lan = { network_name: 'lan', group_name: 'default' };
  const token = { name: 'one', rights: ['instance:*:web'] };

  if (apart) {
    await runOp(world, { OP_ID: 'OP_GROUP_ADD', group_name: 'far' });
    await runOp(world, { OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'far', nodes: [third] });
  }
  await run({ OP_ID: 'OP_NETWORK_ADD', network_name: 'lan', network: '10.0.0.0/24' });
  await run({ OP_ID: 'OP_NETWORK_CONNECT', ...lan, network_mode: 'bridged', network_link: 'br0' });
  await onWeb('CREATE', {
    mode: 'create',
    os_type: 'noop',
    hypervisor: 'fake',
    pnode: first,
    start: false,
    disk_template: 'sharedfile',
    disks: [{ size: 1024 }],
    nics: [],
  });
  await onWeb('SET_PARAMS', { nics: [['add', -1, { network: 'lan', ip: 'pool' }]] });
  await run({ OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: 'lan', gateway: '10.0.0.254' });
  await onWeb('STARTUP');
  await onWeb('REBOOT', { reboot_type: 'hard' });
  await run({ OP_ID: 'OP_TAGS_SET', kind: 'instance', name: 'web', tags: ['blue'] });
  await query('instance', 'web', 'status', 'disk.sizes');
  await query('node', first, 'pinst_list', 'sinst_list');
  await query('network', 'lan', 'inst_list');
  await filtered('instance', ['|', ['==', 'name', 'web'], ['==', 'uuid', 'web']]);
  await filtered('instance', null, 'web', 'other1');
  await filtered('node', ['==', 'name', first]);
  await filtered('job', ['&', ['==', 'id', 1], ['?', 'status']]);
  await filtered('job', null, '1');
  await filtered('lock', null);
  await note('rights', () =>
    permitOp({ state, token } as unknown as Bearer, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' }),
  );
  await note('leftovers', () => isKnownDisk(state, { uuid: 'gone', logical_id: ['loop', '/gone'] }));
  await onWeb('MIGRATE', { target_node: second });
  await onWeb('FAILOVER', { target_node: first });
  await run({ OP_ID: 'OP_NODE_SET_PARAMS', node_name: second, drained: true });
  await run({ OP_ID: 'OP_NODE_UNDRAIN', node_name: second });
  await run({ OP_ID: 'OP_GROUP_ADD', group_name: 'aside' });
  await run({ OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'aside', nodes: [spare] });
  await run({ OP_ID: 'OP_GROUP_EVACUATE', group_name: 'aside' });
  await run({ OP_ID: 'OP_NODE_REMOVE', node_name: spare });
  await onWeb('SHUTDOWN');
  await onWeb('GROW_DISK', { disk: 0, amount: 1 });
  await onWeb('RENAME', { new_name: 'old', name_check: false, ip_check: false });
  await onWeb('REMOVE', { instance_name: 'old' });
  await run({ OP_ID: 'OP_NETWORK_DISCONNECT', ...lan });
  engine.stop();
  return found;
}

test('no operation reads the instances of another node group', async () => {
  assert.deepEqual(await growth((others) => costs(others, true)), {});
});

test('of all operations, only an instance creation reads the other instances of its group', async () => {
  // The N+1 check reads two rows per instance: the instance and its disk.
  assert.deepEqual(await growth((others) => costs(others, false)), { OP_INSTANCE_CREATE: 2 });
});

/**
 * Returns the number of rows that one pass of the HA loop reads in each situation.
 * @param others The number of instances on a node where nothing happens. Each has had one job.
 */
async function looks(others: number): Promise<ReadonlyMap<string, number>> {
  const world = createFakeWorld(4);
  const { state } = world;
  const names = Array.from({ length: others }, (_, at) => `other${at}`);
  for (const name of names) world.addInstance(name, { node: node_uuid(3), template: 'mirror' });
  for (const instance_name of names)
    accept(state, {
      type: 'job-cancel',
      time: 1,
      job: world.submit([{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name }])[0]!,
    });
  const uuid = world.addInstance('web');
  const env = createTestEnv();
  const byNode = <T>(of: (uuid: string) => T) =>
    new Map([...world.nodes.keys()].map((one) => [one, of(one)]));
  const { live } = world.ports();
  const reports = byNode((one) => live(one)!);
  const proposed: string[] = [];
  const found = new Map<string, number>();
  const look = async (what: string) => found.set(what, await rowsRead(() => env.advance(250)));
  const loop = createHaLoop({
    env,
    machine: { state },
    self_member: 1,
    self_boot: 1,
    term: 1,
    since_ms: env.now_ms(),
    clocksOff: () => new Map(),
    votesAlone: () => false,
    isPowered: () => Promise.reject(new Error('nobody is to ask')),
    powerOff: () => Promise.reject(new Error('nobody is to be switched off')),
    granter: {
      bar: () => () => undefined,
      heard: () => byNode((one) => ({ ...default_ha, uuid: one, boot: 1, heard_at_ms: env.now_ms() })),
      live: () => reports,
    },
    async propose(command) {
      proposed.push(command.type);
      return { value: world.apply(command), index: state.index };
    },
  });
  await settled();
  // A warm-up pass, because starting to count replaces the lists, so the loop's cached results are
  // recomputed.
  await rowsRead(() => env.advance(250));
  await look('all is well');
  accept(state, { type: 'instance-rename', time: 1, uuid, if_epoch: 1, name: 'www' });
  reports.set(node_uuid(1), { ...reports.get(node_uuid(1))!, guests: [] });
  await look('one has changed, and has ended');
  await look('its repair is under way');
  loop.stop();
  assert.deepEqual(proposed, ['job-submit']);
  return found;
}

test('an HA pass reads no instance, disk or job of nodes where nothing has happened', async () => {
  assert.deepEqual(await growth(looks), {});
});

test('the oldest request and the oldest ended job are evicted without reading the others', async () => {
  const state = stateWith(init, submit('a', limits.finished_jobs / 2), submit('b', limits.finished_jobs / 2));
  for (const { id } of state.list('jobs')) accept(state, { type: 'job-cancel', time: 1, job: id });
  const old = Array.from({ length: limits.requests - 2 }, (_, at) => ({
    table: 'requests' as const,
    key: `r${at}`,
    value: { request_id: `r${at}`, jobs: [], index: at < 9 ? 2 : 1 },
  }));
  state.load(state.index, [...state.entries(), ...old]);
  state.takeChanges();
  const rows = await rowsRead(() => {
    accept(state, submit('c'));
    accept(state, { type: 'job-cancel', time: 0, job: limits.finished_jobs + 1 });
  });
  assert.ok(rows < 30, `${rows} rows`);
  assert.deepEqual(
    state.takeChanges().flatMap(({ key, value }) => (value === null ? key : [])),
    ['r10', jobKey(1)],
  );
});
