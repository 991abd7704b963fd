import assert from 'node:assert/strict';
import { test } from 'node:test';
import { known_levels } from '../../config/levels.ts';
import { because } from '../../errors/error-info.ts';
import { opErrorInfo } from '../../errors/received.ts';
import { opcodes } from '../opcodes/registry.ts';
import { createReports } from '../testing/fake-node.ts';
import { createFakeWorld } from '../testing/fake-world.ts';
import { runOp } from '../testing/harness.ts';
import { NodeCallError } from '../types.ts';
import { createJobEngine } from './engine.ts';

/** Returns a cluster at this feature level, in which every call of a node fails with `error`. */
async function clusterAt(level, error) {
  const world = createFakeWorld();
  world.addInstance('web');
  const live = (uuid) => ({ ...createReports(world)(uuid), levels: known_levels });
  const ports = world.ports({ live });
  const call = (...args) => (args[3] === 'instance.stop' ? Promise.reject(error) : ports.call(...args));
  const engine = createJobEngine({ ...ports, call }, opcodes);
  world.onApplied(() => engine.wake());
  engine.start(1);
  const run = async (op) => {
    await runOp(world, op);
    return world.state.list('jobs').at(-1).ops[0];
  };
  const goTo = async (to) => {
    const { status, result } = await run({ OP_ID: 'OP_CLUSTER_UPGRADE', level: to });
    assert.equal(status, 'success', JSON.stringify(result));
  };
  await goTo(level);
  return { world, run, goTo };
}

const stop = { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' };
const mistyped = { ...stop, instance_name: 'wbe' };
const not_found = because('not-found', { kind: 'instance', name: 'wbe' });

test("a job stores the reason of a node's error, whatever its message says", async () => {
  for (const info of [because('missing-program'), because('other')]) {
    const { run } = await clusterAt(6, new NodeCallError('failed', '/srv/not enough space/a', info));
    const op = await run(stop);
    assert.deepEqual(op.error, info);
    assert.equal(op.result[1].length, 2, "the result keeps Ganeti's form");
  }
});

test('below level 6 a job stores no reason, and its message gives one', async () => {
  const { run } = await clusterAt(5, new NodeCallError('failed', 'not enough space', because('no-space')));
  const ops = [await run(mistyped), await run(stop)];
  assert.ok(ops.every((op) => !('error' in op)));
  assert.deepEqual(ops.map(opErrorInfo), [not_found, because('no-space')]);
});

test('lowering the level removes the reasons from the jobs', async () => {
  const { world, run, goTo } = await clusterAt(6);
  assert.deepEqual((await run(mistyped)).error, not_found);
  await goTo(5);
  assert.ok(world.state.list('jobs').every(({ ops }) => !('error' in ops[0])));
});
