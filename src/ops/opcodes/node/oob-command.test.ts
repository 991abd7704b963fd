/**
 * Tests OP_OOB_COMMAND: which nodes it may power on or off, what it records, and how a failing out-of-band
 * program is reported.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { createFakeWorld, type FakeWorld, type Hooks, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const oob = (command: string, extra: Partial<OpInput> = {}): OpInput => ({
  OP_ID: 'OP_OOB_COMMAND',
  command,
  ...extra,
});

function setUp() {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { ndparams: { oob_program: '/oob' } } });
  return world;
}

const mark = (world: FakeWorld, n: number, changes: Record<string, unknown>) =>
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(n), changes });

async function run(world: FakeWorld, op: OpInput, hooks: Hooks = {}) {
  const engine = lead(world, 1, hooks);
  const [job] = world.submit([op]);
  await settle(world, () => ended(world, job!));
  engine.stop();
  const { status, ops } = world.job(job!);
  const warnings = ops[0]!.log.filter(([, , kind]) => kind === 'warning').map(([, , , text]) => String(text));
  return { status, result: ops[0]!.result, warnings };
}

const poweredOf = (world: FakeWorld) => world.state.list('nodes').map(({ powered }) => powered);

test('off: only what is marked offline, unless told otherwise; the record follows, and a boot clears it', async () => {
  const world = setUp();
  const refused = await run(world, oob('power-off', { node_names: ['n2', 'n3'] }));
  assert.equal(refused.status, 'error');
  assert.match(
    JSON.stringify(refused.result),
    /node n2 .* is not marked offline.*skein node modify n2 --offline yes/,
  );
  assert.equal(world.calls.length, 0);
  mark(world, 2, { offline: true });
  const off = await run(world, oob('power-off', { node_names: ['n2'] }));
  assert.deepEqual(off.result, [
    [
      [0, 'n2'],
      [0, null],
    ],
  ]);
  assert.deepEqual(
    world.calls.map(({ node, args }) => [node, args.command, args.node, args.boot]),
    [[node_uuid(1), 'power-off', node_uuid(2), 1]],
    'on the host that leads',
  );
  assert.deepEqual(poweredOf(world), [undefined, false, undefined]);
  assert.equal(
    (await run(world, { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n2', offline: false })).status,
    'error',
    'who is off is not brought back',
  );
  await run(world, oob('power-off', { node_names: ['n3'], ignore_status: true }));
  assert.deepEqual(poweredOf(world), [undefined, false, false]);
  world.apply({ type: 'node-boot', time: 2, uuid: node_uuid(2), boot: 2 });
  await run(world, oob('power-on', { node_names: ['n3'] }));
  assert.deepEqual(poweredOf(world), [undefined, undefined, true]);
});

test('names with an empty list of UUIDs do not mean all nodes', async () => {
  const world = setUp();
  await run(world, oob('power-cycle', { node_names: ['n2'], node_uuids: [] }));
  assert.deepEqual(
    world.calls.map(({ args }) => args.node),
    [node_uuid(2)],
  );
});

test('the host that leads is refused when named, and left out of all', async () => {
  const world = setUp();
  for (const command of ['power-off', 'power-cycle']) {
    const { status, result } = await run(world, oob(command, { node_names: ['n1'], ignore_status: true }));
    assert.equal(status, 'error');
    assert.match(JSON.stringify(result), /node n1 is the leader.*skein raft transfer/);
  }
  const { result } = await run(world, oob('power-cycle'));
  assert.deepEqual(
    (result as [[number, string], unknown][]).map(([[, name]]) => name),
    ['n2', 'n3'],
  );
  assert.deepEqual(poweredOf(world), [undefined, undefined, undefined], 'a cycle leaves the record');
});

test('one that has no program, or whose program fails, is a status; the others are asked all the same', async () => {
  const world = setUp();
  mark(world, 2, { ndparams: { oob_program: '!' } });
  const { status, result, warnings } = await run(world, oob('power-status'), {
    call: ({ args }) => {
      if (args.node === node_uuid(1)) throw new NodeCallError('failed', 'exit status 3: no route');
    },
  });
  assert.equal(status, 'success');
  assert.deepEqual(result, [
    [
      [0, 'n1'],
      [2, null],
    ],
    [
      [0, 'n2'],
      [3, null],
    ],
    [
      [0, 'n3'],
      [0, { powered: true }],
    ],
  ]);
  assert.match(warnings.join(), /power-status of node n1: .*exit status 3: no route/);
});

test('an answer that differs from the record is told, and so is bad health', async () => {
  const world = setUp();
  mark(world, 3, { powered: false });
  const asked = await run(world, oob('power-status', { node_names: ['n3'] }));
  assert.match(
    asked.warnings.join(),
    /node n3 is powered on, but is recorded as powered off.*--node-powered yes/,
  );
  assert.deepEqual(poweredOf(world), [undefined, undefined, false], 'to ask changes nothing');
  const { warnings } = await run(world, oob('health', { node_names: ['n2'] }));
  assert.deepEqual(warnings, [
    'disk of node n2 has the status WARNING',
    'psu of node n2 has the status CRITICAL',
  ]);
});

test('done again after the node was started anew, it is left alone', async () => {
  const world = setUp();
  mark(world, 2, { offline: true });
  const boot = () => world.apply({ type: 'node-boot', time: 2, uuid: node_uuid(2), boot: 2 });
  const { result, warnings } = await run(world, oob('power-off', { node_names: ['n2'] }), {
    call: () => void boot(),
  });
  assert.deepEqual(result, [
    [
      [0, 'n2'],
      [2, null],
    ],
  ]);
  assert.match(warnings.join(), /has rebooted in the meantime/);
  assert.deepEqual(poweredOf(world), [undefined, undefined, undefined]);
});

test('nodes are switched on one after the other, with a pause between', async () => {
  const world = setUp();
  const at_ms: number[] = [];
  const ports = world.ports();
  await run(world, oob('power-on', { power_delay: 7 }), { call: () => void at_ms.push(ports.now_ms()) });
  assert.equal(at_ms.length, 3);
  for (const at of [1, 2]) assert.ok(at_ms[at]! - at_ms[at - 1]! >= 7_000, String(at_ms));
});

test('the record is for nodes that have a program', async () => {
  const world = createFakeWorld();
  const set = { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n2', powered: false };
  assert.match(JSON.stringify((await run(world, set)).result), /n2 has no out-of-band (program|script)/);
  world.apply({ type: 'cluster-set', time: 1, changes: { ndparams: { oob_program: '/oob' } } });
  assert.equal((await run(world, set)).status, 'success');
  assert.deepEqual(poweredOf(world), [undefined, false, undefined]);
});
