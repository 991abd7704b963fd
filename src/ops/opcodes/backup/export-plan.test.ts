import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';
import { exportMethod } from './export-plan.ts';

const instance = { name: 'web', os: 'image+a', hypervisor: 'kvm', admin_state: 'up' } as const;
const wishes = { shutdown: true, long_sleep: false, remove_instance: false, dumps: 'raw' } as const;
const method = (its: object, wished: object) =>
  exportMethod({ ...instance, ...its }, { ...wishes, ...wished });

test('a guest is down for the whole copy only if that is asked for or necessary', () => {
  for (const [its, wished, guest] of [
    [{}, {}, 'restart'],
    [{}, { shutdown: false }, 'up'],
    [{}, { long_sleep: true }, 'down'],
    [{}, { remove_instance: true }, 'down'],
    [{ hypervisor: 'xen-pvm' }, {}, 'down'],
    [{ admin_state: 'down' }, { shutdown: false, remove_instance: true }, 'down'],
  ] as const)
    assert.equal(method(its, wished).guest, guest, JSON.stringify([its, wished]));
  assert.throws(() => method({}, { shutdown: false, remove_instance: true }), /cannot be removed without/);
  assert.throws(() => method({ hypervisor: 'xen-pvm' }, { shutdown: false }), /needs kvm/);
});

test('an export script is used only on request', () => {
  assert.deepEqual([method({}, {}).by_script, method({}, { dumps: 'script' }).by_script], [false, true]);
  assert.throws(() => method({ os: '' }, { dumps: 'script' }), /has no OS definition/);
});

test('below feature level 3 an export uses only the steps of the former release', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'file' });
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } });
  lead(world, 1);
  const op = { OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', target_node: 'n2' };
  assert.match(String(await runOp(world, { ...op, shutdown: false })), /needs feature level 3/);
  await runOp(world, op);
  assert.deepEqual(world.calls.map(({ verb }) => verb).slice(-3), [
    'instance.stop',
    'backup.write',
    'instance.start',
  ]);
});

test('a guest is not stopped for a missing export script, and is let run if its export fails', async () => {
  const world = createFakeWorld();
  const uuid = world.addInstance('web', { template: 'file' });
  lead(world, 1, {
    call({ verb, node, args, key: { job, op, step, undo } }) {
      if (verb === 'node.check' && JSON.stringify(args).includes('missing'))
        world.nodes.get(node)!.done.set(JSON.stringify([job, op, step, undo]), { os_problem: 'no such OS' });
      if (verb === 'export.send') throw new NodeCallError('failed', 'no capture');
    },
  });
  const op = { OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', target_node: 'n2' };
  world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes: { os: 'missing' } });
  assert.match(String(await runOp(world, { ...op, skein_dumps: 'script' })), /use --dumps raw/);
  assert.ok(!world.calls.some(({ verb }) => verb === 'instance.stop'));
  assert.match(String(await runOp(world, op)), /no capture/);
  const starts = world.calls.filter(({ verb }) => verb === 'instance.start');
  assert.deepEqual(
    starts.map(({ args }) => (args as { paused: boolean }).paused),
    [true, false],
  );
  assert.equal(world.calls.at(-1)!.verb, 'export.discard');
});
