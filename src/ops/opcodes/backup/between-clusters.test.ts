/**
 * Tests which cluster keeps an instance if its move between two clusters fails. Leader failures are tested in
 * ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { createFakeWorld, type FakeWorld, type Hooks, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';
import type { VerbName } from '../../verbs/node-verbs.ts';
import { instanceCreate } from '../instance/create/instance-create.ts';

const sending = {
  OP_ID: 'OP_BACKUP_EXPORT',
  instance_name: 'web',
  mode: 'remote',
  remove_instance: true,
  x509_key_name: ['key', 'd', 's'],
  destination_x509_ca: 'cert',
  target_node: [['h', 1, 'm', 'd', 's']],
};
const arriving = {
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'web',
  mode: 'remote-import',
  pnode: 'n1',
  disk_template: 'file',
  disks: [{ size: 64 }],
  nics: [],
  source_instance_name: 'web',
  source_handshake: [0, 'd', 's'],
  source_x509_ca: 'cert',
};

async function run(op: typeof sending | typeof arriving, failing: VerbName): Promise<FakeWorld> {
  const world = createFakeWorld();
  if (op === sending) world.addInstance('web', { template: 'file' });
  const engine = lead(world, 1, {
    call({ verb }) {
      if (verb === failing) throw new NodeCallError('failed', 'as told');
    },
  });
  assert.match(String(await runOp(world, op)), /as told/);
  engine.stop();
  return world;
}

const running = (world: FakeWorld) => [...world.nodes.values()].some(({ guests }) => guests.has('web'));
const adminState = (world: FakeWorld) => world.state.list('instances')[0]?.admin_state;

test('a guest keeps running if its disks could not be sent', async () => {
  for (const failing of ['transfer.check', 'transfer.send'] as const) {
    const world = await run(sending, failing);
    assert.deepEqual([adminState(world), running(world)], ['up', true], failing);
  }
});

test('a guest whose disks were sent stays down on the source, even if its removal fails', async () => {
  const world = await run(sending, 'disk.remove');
  assert.deepEqual([adminState(world), running(world)], ['down', false]);
});

test('an instance without an OS can arrive', () => {
  assert.equal(instanceCreate.parse({ ...arriving, os_type: '' }).os_type, null);
});

test('an arriving NIC keeps its link and mode only if it is not in a network', () => {
  const told = {
    ip: '10.0.0.5',
    mac: 'aa:00:00:01:02:03',
    mode: 'bridged',
    link: 'br7',
    vlan: '',
    name: null,
  };
  const read = (nic: object) => instanceCreate.parse({ ...arriving, nics: [nic] }).nics[0]!;
  assert.deepEqual(read({ ...told, network: 'lan' }).nicparams, {});
  assert.equal(read({ ...told, network: null }).nicparams['link'], 'br7');
});

test('a failed transfer leaves no instance, but a received one stays even if it cannot start', async () => {
  for (const failing of ['transfer.listen', 'transfer.receive'] as const) {
    const world = await run(arriving, failing);
    assert.deepEqual([adminState(world), world.state.count('disks')], [undefined, 0], failing);
  }
  const world = await run(arriving, 'instance.start');
  assert.equal(adminState(world), 'up');
  assert.equal([...world.nodes.values()].flatMap(({ disks }) => [...disks]).length, 1);
});

/** Runs the op. Each verb in `answers` returns that value, and `call` runs before every verb. */
async function runWith(
  t: TestContext,
  op: OpInput,
  answers: Partial<Record<VerbName, unknown>>,
  call: (world: FakeWorld, seen: Parameters<NonNullable<Hooks['call']>>[0]) => void = () => undefined,
) {
  const world = createFakeWorld();
  if (op.OP_ID === sending.OP_ID) world.addInstance('web', { template: 'file' });
  const engine = lead(world, 1, {
    call(seen) {
      const { node, verb, key } = seen;
      const id = JSON.stringify([key.job, key.op, key.step, key.undo]);
      if (verb in answers) world.nodes.get(node)!.done.set(id, answers[verb]);
      call(world, seen);
    },
  });
  t.after(engine.stop);
  const result = String(await runOp(world, op));
  const disks = [...world.nodes.values()].flatMap((node) => [...node.disks]).length;
  const stage = world.state.list('instances')[0]?.unsettled_move?.stage;
  return { world, result, left: [adminState(world), running(world), disks, stage] };
}

const dyingAt =
  (wanted: VerbName) =>
  (world: FakeWorld, { node, verb }: { node: string; verb: VerbName }) => {
    if (verb === wanted) world.evidence.set(node, { kind: 'horizon', text: 'silent' });
  };

test('without a confirmed commit, the source keeps its disks and stays offline', async (t) => {
  for (const { world, left } of [
    await runWith(t, sending, { 'transfer.finish': { kind: 'unanswered', text: 'timeout' } }),
    await runWith(t, sending, { 'transfer.finish': { kind: 'received' } }),
    await runWith(t, sending, {}, dyingAt('transfer.finish')),
  ]) {
    assert.deepEqual(left, ['offline', false, 1, 'sent']);
    world.evidence.clear();
    assert.match(
      String(await runOp(world, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' })),
      /offline/,
    );
    await runOp(world, { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', offline: false });
    assert.deepEqual(
      [adminState(world), world.state.list('instances')[0]!.unsettled_move],
      ['down', undefined],
    );
  }
});

test('a source is offline before its last byte leaves, and runs again after a refusal', async (t) => {
  const refusal = { 'transfer.finish': { kind: 'failed', text: 'refused' } };
  const { result, left } = await runWith(t, sending, refusal, (world, { verb }) => {
    if (verb === 'transfer.finish') assert.equal(adminState(world), 'offline');
  });
  assert.match(result, /^refused/);
  assert.deepEqual(left, ['up', true, 1, undefined]);
});

test('a destination has committed before its receipt, and neither a cancel nor a lost node undoes that', async (t) => {
  const canceled = await runWith(t, arriving, {}, (world, { verb }) => {
    if (verb !== 'transfer.confirm') return;
    assert.ok(world.state.list('steps').some(({ undo }) => undo?.verb === 'keep'));
    world.apply({ type: 'job-cancel', time: 1, job: 1 });
  });
  assert.deepEqual(canceled.left, ['up', true, 1, undefined]);
  for (const { left } of [
    await runWith(t, arriving, {}, dyingAt('transfer.confirm')),
    await runWith(t, arriving, { 'transfer.confirm': { is_sent: false } }),
  ])
    assert.deepEqual(left, ['offline', false, 1, 'received']);
});

test('an instance from Ganeti is kept if data may have arrived, and is otherwise removed', async (t) => {
  const op = { ...arriving, source_x509_ca: 'ganeti' };
  assert.deepEqual((await runWith(t, op, {})).left, ['up', true, 1, undefined]);
  assert.deepEqual((await runWith(t, op, {}, dyingAt('transfer.receive'))).left, [
    'offline',
    false,
    1,
    'receiving',
  ]);
  const { left } = await runWith(t, op, { 'transfer.receive': { sizes_mib: [], unsent: 'nobody came' } });
  assert.deepEqual(left, [undefined, false, 0, undefined]);
});

test('a move finishes on a node with release 0.3.0, which has no confirmation step', async (t) => {
  assert.deepEqual((await runWith(t, sending, { 'transfer.send': null })).left, [
    undefined,
    false,
    0,
    undefined,
  ]);
  const { world, left } = await runWith(t, arriving, { 'transfer.receive': { sizes_mib: [64] } });
  assert.deepEqual(left, ['up', true, 1, undefined]);
  assert.ok(!world.calls.some(({ verb }) => verb === 'transfer.confirm'));
});

test('an exported instance is kept if the node with the export dies before the removal', async (t) => {
  const op = { OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', target_node: 'n3', remove_instance: true };
  const { result, left } = await runWith(
    t,
    { ...op, ignore_remove_failures: true },
    {},
    (world, { verb }) => {
      if (verb === 'instance.cleanup') world.evidence.set(node_uuid(3), { kind: 'horizon', text: 'silent' });
    },
  );
  assert.match(result, /instance web is kept, because its export on node n3 cannot be checked/);
  assert.deepEqual(left, ['down', false, 1, undefined]);
});
