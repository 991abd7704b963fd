import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { opcodes } from '../opcodes/registry.ts';
import { createFakeWorld, type FakeWorld } from '../testing/fake-world.ts';
import { lead, runOp, settle } from '../testing/harness.ts';
import type { OpsPorts } from '../types.ts';
import type { DryRunAnswer } from './dry-run-answer.ts';
import { createJoblessRunner } from './jobless-run.ts';

async function dryRun(
  world: FakeWorld,
  ops: readonly OpInput[],
  ports: Partial<OpsPorts> = {},
  known = opcodes,
): Promise<readonly DryRunAnswer[]> {
  let answers: readonly DryRunAnswer[] | undefined;
  const runner = createJoblessRunner({ ...world.ports(), ...ports }, known);
  void runner(ops.map((op) => ({ op }))).then((found) => (answers = found));
  await settle(world, () => answers !== undefined);
  return answers!;
}

const onWeb = (name: string, params: object = {}): OpInput => ({
  OP_ID: `OP_INSTANCE_${name}`,
  instance_name: 'web',
  ...params,
});

test('a dry run answers the same without a job, and writes nothing', async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  const ops: readonly OpInput[] = [
    onWeb('MIGRATE'),
    onWeb('MIGRATE', { target_node: 'n1' }),
    onWeb('FAILOVER', { target_node: 'n3' }),
    onWeb('REMOVE'),
    onWeb('RENAME', { new_name: 'shop' }),
    onWeb('GROW_DISK', { disk: 7, amount: 1 }),
    onWeb('SET_PARAMS', { beparams: { vcpus: 2 } }),
    onWeb('SET_PARAMS', { beparams: { minmem: 512, maxmem: 256 } }),
    { OP_ID: 'OP_NODE_REMOVE', node_name: 'n1' },
    { OP_ID: 'OP_NODE_REMOVE', node_name: 'n3' },
  ];
  const { index } = world.state;
  const answers = await dryRun(world, ops);
  assert.equal(world.state.index, index);
  assert.deepEqual([world.barred.size, world.removed_members], [0, []]);
  assert.deepEqual(
    answers.map(({ verdict }) => verdict),
    'accepted refused accepted accepted refused refused accepted refused refused accepted'.split(' '),
  );
  assert.match(answers[0]!.plan.join(), /^would migrate instance web from node n1/);
  assert.equal(answers[2]!.target, 'n3');
  assert.equal(answers[4]!.refusal?.reason, 'instance-running');

  lead(world, 1);
  for (const [at, op] of ops.entries())
    assert.equal(answers[at]!.refusal?.message ?? null, await runOp(world, { ...op, dry_run: true }));
});

test('the verdict is unknown if a node hangs or has an earlier release, or if the opcode is not listed', async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  const answers = [
    ...(await dryRun(world, [onWeb('MIGRATE')], { askNode: () => new Promise(() => undefined) })),
    ...(await dryRun(world, [onWeb('MIGRATE')], { askNode: async () => null })),
    ...(await dryRun(world, [{ OP_ID: 'OP_TEST_DELAY', duration: 0 }])),
  ];
  assert.deepEqual(
    answers.map(({ verdict }) => verdict),
    ['unknown', 'unknown', 'unknown'],
  );
});

test('an internal error is logged, and leaves the verdict unknown', async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  const remove = opcodes.get('OP_INSTANCE_REMOVE')!;
  const broken = (): never => {
    throw new TypeError('a bug');
  };
  const cases = {
    'in the opcode': [{}, { run: broken }],
    'in its locks': [{}, { locks: broken }],
    'while waiting': [{ after: broken }, {}],
  } as const;
  for (const [where, [ports, parts]] of Object.entries(cases)) {
    const errors: string[] = [];
    const log: OpsPorts['log'] = (level, text) => void (level === 'error' && errors.push(text));
    const known = new Map([...opcodes, [remove.id, { ...remove, ...parts }]]);
    const [answer] = await dryRun(world, [onWeb('REMOVE')], { ...ports, log }, known);
    assert.equal(answer?.verdict, 'unknown', where);
    assert.match(errors.join(), /TypeError: a bug/, where);
  }
});
