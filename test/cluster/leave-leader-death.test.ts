/**
 * Kills the leader's agent with SIGKILL at every Raft log entry of a job that removes a node or destroys the
 * cluster. The job must still complete. A removed host is in no cluster and no Raft group, and no lock
 * remains. A destroyed cluster never comes back, and its host can create a new one at once.
 *
 * Each entry is tested at one of three moments (before, during or after it), chosen by the seed.
 * SKEIN_TEST_THOROUGH=1 tests all moments of all entries, and SKEIN_TEST_SEED repeats a run.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import type { OpInput } from '../../src/config/model.ts';
import type { CrashMoment } from '../../src/node/base/host/crash-point.ts';
import { ApiCallError, connectApi } from '../../src/node/services/api/api-client.ts';
import { agentOf, cleanUpOf, mustSucceed, nextJob, withHookedLab } from './jobs-support.ts';
import { assertGroup, assertOutside, foundOn, joinVia } from './leave-support.ts';
import {
  assertCommits,
  type Lab,
  leaderOf,
  othersThan,
  rows,
  sameState,
  statusOf,
  submit,
  waitForJob,
  waitForVoters,
  waitUntil,
} from './support.ts';

const seed = Number(process.env.SKEIN_TEST_SEED ?? Math.floor(Math.random() * 1_000));
const thorough = process.env.SKEIN_TEST_THOROUGH === '1';
const moments: readonly CrashMoment[] = ['before', 'during', 'after'];
const momentsOf = (entry: number): readonly CrashMoment[] =>
  thorough ? moments : [moments[(entry + seed) % moments.length] as CrashMoment];

interface Order {
  readonly entry: number | null;
  readonly moment: CrashMoment;
}

/**
 * Tells the leader to crash at a given entry of the next job, and submits that job through the node `via`.
 */
async function submitArmed(
  lab: Lab,
  leader: string,
  via: string,
  op: OpInput,
  order: Order,
  after_job?: number,
): Promise<number> {
  const depends = after_job === undefined ? [] : [{ job: after_job, states: [] }];
  const job = await nextJob(lab, via);
  await lab.node(leader).call('test.crash', { job, ...order });
  const taken = await submit(lab, via, [{ ops: [op], depends }]).catch((error: Error) => {
    // The job may complete before the answer arrives: the agent dies and restarts, and by then the cluster no
    // longer exists.
    if (error.cause instanceof ApiCallError && error.cause.code === 'no-cluster') return [job];
    throw error;
  });
  assert.deepEqual(taken, [job]);
  return job;
}

async function entriesSeen(lab: Lab, leader: string): Promise<readonly string[]> {
  const { seen } = await lab
    .node(leader)
    .call('test.crash', { job: 1_000_000, entry: null, moment: 'before' });
  return seen;
}

/**
 * Returns a function that counts, in the keeper's log, how often the host's agent has been killed with
 * SIGKILL since this call.
 */
function killsOf(lab: Lab, name: string): () => number {
  const count = () =>
    readFileSync(logFile(lab.node(name)), 'utf8')
      .split('\n')
      .filter((line) => line.includes('"agent ended"') && line.includes('SIGKILL')).length;
  const before_count = count();
  return () => count() - before_count;
}

const hasDied = (lab: Lab, name: string, pid: number, context: string) =>
  waitUntil(() => agentOf(lab, name) !== pid, `${context}: ${name} to die`, 10_000);

describe(`leader death while a node is removed (SKEIN_TEST_SEED=${seed})`, () => {
  const cleaning = cleanUpOf(after);
  let lab: Lab;
  before(async () => {
    // The removal needs a killed agent to be back within a lease, and on a slow machine a short lease is not
    // enough.
    lab = await withHookedLab(cleaning, { lease: 'default' });
  });

  /**
   * Removes a node while the leader is set to crash, and then lets the node rejoin. Returns the entries that
   * the leader wrote.
   */
  async function remove(order: Order, removes_leader: boolean, context: string): Promise<readonly string[]> {
    await sameState(lab);
    const leader = await leaderOf(lab);
    const [first, second] = othersThan(lab, leader) as [string, string];
    const gone = removes_leader ? leader : first;
    const rest = othersThan(lab, gone);
    const pid = agentOf(lab, leader);
    const op = { OP_ID: 'OP_NODE_REMOVE', node_name: gone };
    const id = await submitArmed(lab, leader, second, op, order);
    const job = await waitForJob(lab, second, id);
    assert.equal(job.status, 'success', `${context}: ${JSON.stringify(job.ops[0]?.result)}`);
    if (order.entry !== null) await hasDied(lab, leader, pid, context);
    const seen = order.entry === null && !removes_leader ? await entriesSeen(lab, leader) : [];
    await assertOutside(lab, gone, context);
    await assertGroup(lab, rest, context);
    await sameState(lab, rest);
    await assertCommits(lab, second);
    await joinVia(lab, second, gone, 3);
    return seen;
  }

  let entries: readonly string[] = [];
  test('undisturbed: another node, then the leader itself', { timeout: 180_000 }, async (t) => {
    entries = await remove({ entry: null, moment: 'before' }, false, 'undisturbed');
    t.diagnostic(`${entries.length} entries: ${entries.join(', ')}`);
    assert.ok(entries.length >= 4, 'job, plan, member and node each have an entry');
    await remove({ entry: null, moment: 'before' }, true, 'the leader itself, undisturbed');
  });

  test('at every entry', { timeout: 400_000 }, async () => {
    assert.ok(entries.length > 0);
    for (const [entry, label] of entries.entries())
      for (const moment of momentsOf(entry))
        await remove({ entry, moment }, false, `the leader dies ${moment} entry ${entry} (${label})`);
  });

  test('the leader itself is removed and dies on the way', { timeout: 400_000 }, async () => {
    // The removed leader writes entries only until it has left the Raft group. Another leader writes the
    // rest.
    const own = entries.findIndex((label) => label.includes('remove-member')) + 1;
    assert.ok(own > 0, entries.join(', '));
    for (let entry = 0; entry < own; entry++)
      for (const moment of momentsOf(entry))
        await remove({ entry, moment }, true, `the leader, removed, dies ${moment} entry ${entry}`);
  });

  test('OP_NODE_ADD is refused on every node, and says what to do instead', async () => {
    const [, hash] = (await sameState(lab)).split(':');
    for (const { name } of lab.nodes) {
      await assert.rejects(
        lab.node(name).call('submit', {
          request_id: 'node-add-is-refused',
          jobs: [{ ops: [{ OP_ID: 'OP_NODE_ADD', node_name: 'n9' }] }],
        }),
        (error: Error) => {
          assert.ok(error instanceof ApiCallError);
          assert.equal(error.code, 'invalid');
          assert.match(
            error.message,
            /OP_NODE_ADD is not supported: nodes join with a token.*skein node add/,
          );
          return true;
        },
      );
    }
    assert.equal((await sameState(lab)).split(':')[1], hash, 'no entry of it is in the log');
  });
});

describe(`leader death while the cluster is destroyed (SKEIN_TEST_SEED=${seed})`, () => {
  const cleaning = cleanUpOf(after);
  let lab: Lab;
  before(async () => {
    lab = await withHookedLab(cleaning, { nodes: 1, init: false });
  });

  /**
   * Waits for the job that destroys the cluster. Returns its status, or 'gone' if the cluster no longer
   * exists.
   */
  const destroyed = (id: number): Promise<string> =>
    waitUntil(async () => {
      const client = await connectApi(lab.node('n1').socket);
      try {
        return (await client.call('job.watch', { job: id }, { timeout_ms: 30_000 })).status;
      } catch (error) {
        if (error instanceof ApiCallError && error.code === 'no-cluster') return 'gone';
        throw error;
      } finally {
        client.close();
      }
    }, `job ${id} to end`);

  /**
   * The job waits for another one until it is watched, because nobody can ask about it after its cluster is
   * gone.
   */
  async function destroyWatched(op: OpInput, order: Order): Promise<string> {
    const [first] = await submit(lab, 'n1', [{ ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 600 }] }]);
    const job = await submitArmed(lab, 'n1', 'n1', op, order, first);
    const client = await connectApi(lab.node('n1').socket);
    try {
      const watched = client.call('job.watch', { job }, { timeout_ms: 60_000 });
      await client.call('job.cancel', { job: first! });
      return (await watched).status;
    } finally {
      client.close();
    }
  }

  async function destroy(order: Order, context: string): Promise<void> {
    await foundOn(lab, 'n1');
    await waitForVoters(lab, 1);
    const uuid = (await rows(lab, 'n1', 'cluster'))[0]?.uuid;
    await mustSucceed(lab, 'n1', [{ OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags: ['of-this-one'] }]);
    const pid = agentOf(lab, 'n1');
    const status = await statusOf(lab, 'n1');
    assert.equal(status?.role, 'leader');
    const killed = killsOf(lab, 'n1');
    const op = { OP_ID: 'OP_CLUSTER_DESTROY' };
    if (order.entry === null) assert.equal(await destroyWatched(op, order), 'success', context);
    else await destroyed(await submitArmed(lab, 'n1', 'n1', op, order));
    await hasDied(lab, 'n1', pid, context);
    await assertOutside(lab, 'n1', context);
    assert.equal(killed(), order.entry === null ? 0 : 1, `${context}: it was the order that ended the agent`);
    // The cluster must not come back after another restart, not even from the host's stored request to create
    // it.
    const again = agentOf(lab, 'n1');
    process.kill(again, 'SIGKILL');
    await hasDied(lab, 'n1', again, context);
    await assertOutside(lab, 'n1', `${context}, restarted`);
    await foundOn(lab, 'n1');
    await waitForVoters(lab, 1);
    assert.notEqual((await rows(lab, 'n1', 'cluster'))[0]?.uuid, uuid, context);
    assert.deepEqual(await rows(lab, 'n1', 'tag'), [], context);
    assert.deepEqual(await rows(lab, 'n1', 'job'), [], context);
    assert.deepEqual(await rows(lab, 'n1', 'lock'), [], context);
    await assertCommits(lab, 'n1');
    await lab.node('n1').call('cluster.leave', { force: true });
    await assertOutside(lab, 'n1', `${context}, left`);
  }

  /**
   * The entries are listed here, because the agent that writes them does not survive to report them. The last
   * entry is refused, since its job was deleted with the cluster, so it has no moment 'after'.
   */
  const entries: readonly (readonly [string, readonly CrashMoment[]])[] = [
    ['job-start+op-start', moments],
    ['step-end destroy done', moments],
    ['op-end+job-end', ['before', 'during']],
  ];

  async function everyEntry(): Promise<void> {
    for (const [entry, [label, possible]] of entries.entries())
      for (const moment of possible)
        await destroy({ entry, moment }, `it dies ${moment} entry ${entry} (${label})`);
  }

  test('undisturbed', { timeout: 120_000 }, async () => {
    await destroy({ entry: null, moment: 'before' }, 'undisturbed');
  });
  test('at every entry', { timeout: 300_000 }, everyEntry);
});
