/**
 * Tests that the simulator's workload has a recipe (a job generator) for every opcode, and that its jobs
 * succeed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { opcodes } from '../../../src/ops/opcodes/registry.ts';
import { type QuietCluster, startQuietCluster } from '../runs/quiet-cluster.ts';
import { settle } from '../runs/run-seed.ts';
import { op, type Recipe } from './recipe.ts';
import { exemptions, recipes } from './table.ts';

/** The number of attempts per recipe. Some recipes succeed for only one in five instances or nodes. */
const most_draws = 100;

test('every opcode has either a recipe or an exemption with a reason', () => {
  const covered = [...new Set(recipes.map(({ id }) => id)), ...Object.keys(exemptions)];
  assert.deepEqual(covered.sort(), [...opcodes.keys()].sort());
  for (const [id, reason] of Object.entries(exemptions)) assert.match(reason, /^.{20,}\.$/, id);
});

/**
 * Submits jobs of a recipe until one succeeds, and then returns null. Returns the last error if none
 * succeeds.
 */
async function failureOf({ jobs, finish, rest }: QuietCluster, recipe: Recipe): Promise<string | null> {
  let error: unknown;
  for (let draw = 0; draw < most_draws; draw += 1) {
    const { status, ops } = await finish(jobs.draw(recipe));
    assert.ok(ops.some(({ input }) => input.OP_ID === recipe.id));
    jobs.restock();
    await rest();
    if (status === 'success') return null;
    error = ops.find((each) => each.status === 'error')?.result;
  }
  return `${recipe.id}: ${JSON.stringify(error)}`;
}

test('every recipe gives a job that succeeds', async () => {
  const quiet = await startQuietCluster(1, 5, setImmediate);
  const failures: (string | null)[] = [];
  for (const recipe of recipes) {
    failures.push(await failureOf(quiet, recipe));
    // Remove copies and snapshots, because the next recipe may need a copy's name or a disk without
    // snapshots.
    const { state } = quiet.cluster.leader()!.member;
    for (const { name } of state.list('instances'))
      if (name.startsWith('copy')) await quiet.finish([op('INSTANCE_REMOVE', { instance_name: name })]);
    for (const { name, instance } of state.list('snapshots'))
      await quiet.finish([op('SNAPSHOT_REMOVE', { instance_uuid: instance, snapshot_name: name })]);
  }
  assert.deepEqual(
    failures.filter((failure) => failure !== null),
    [],
  );
  await settle(quiet.cluster, quiet.acts);
});

for (const [what, request, input] of [
  ['a short ID', 'odd-1', op('CLUSTER_QUERY')],
  ['a wrong parameter', 'request-1', op('QUERY', { what: 'nothing' })],
] as const)
  test(`a request with ${what} ends the run`, async () => {
    const { acts, rest } = await startQuietCluster(1, 1, setImmediate);
    acts.perform({ do: 'submit', request, ops: [input] });
    await assert.rejects(rest(), /the request \S+ is invalid/);
  });
