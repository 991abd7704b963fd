/** Tests the job archive on a real disk: finding archived jobs, and the archive's limits. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import type { Job } from '../../../config/model.ts';
import { stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { RpcError, type RpcHandler } from '../../../mesh/mesh-types.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { shareArchive } from '../../services/api/shared-archive.ts';
import type { QueryFilter } from '../../services/query/types.ts';
import { RequestScheduler } from '../api/request-scheduler.ts';
import type { Mesh } from '../typed-mesh.ts';
import { feedArchive, withArchived } from './archived-jobs.ts';
import { openJobArchive } from './job-archive.ts';

function setUp(t: TestContext, limits: Parameters<typeof openJobArchive>[2] = {}) {
  const top = mkdtempSync(join(tmpdir(), 'skein-archive-'));
  t.after(() => rmSync(top, { recursive: true }));
  const dir = join(top, 'archive');
  const env = createTestEnv();
  const archive = openJobArchive(dir, env, { spare_bytes: 0, ...limits });
  const ops = [{ input: { OP_ID: 'OP_TEST_DELAY' }, result: 'x'.repeat(1_000) }];
  return {
    dir,
    env,
    archive,
    add(...ids: readonly number[]) {
      for (const id of ids) archive.add({ id, ops } as unknown as Job);
    },
    ids: async () => (await archive.read(null, () => true)).map(({ id }) => id).sort((a, b) => a - b),
  };
}

/** Sets up three hosts. Only the third has archived jobs 1 and 3, and the first does not answer. */
function threeHosts(t: TestContext, limits: Parameters<typeof setUp>[1] = {}) {
  const { archive, env } = setUp(t, limits);
  const state = stateWith(...three_nodes);
  const handlers = new Map<number, RpcHandler>();
  const asked: number[] = [];
  const meshOf = (member: number): Pick<Mesh, 'call' | 'handle' | 'isUp' | 'isStanding'> => ({
    isUp: () => true,
    isStanding: () => true,
    handle: (_method, handler) => void handlers.set(member, handler as RpcHandler),
    async call(to, _method, params) {
      asked.push(to);
      if (to === 1) throw new RpcError('timeout', 'no answer');
      return handlers.get(to)!(member, params, { note: () => undefined, signal: t.signal }).catch((error) => {
        throw new RpcError(error.code, error.message);
      });
    },
  });
  const requests = new RequestScheduler(env);
  const lacks = shareArchive(setUp(t).archive, { state, env, mesh: meshOf(2), member: 2, requests });
  const has = shareArchive(archive, { state, env, mesh: meshOf(3), member: 3, requests });
  const feed = feedArchive(state, archive);
  const apply = (command: Command) => {
    assert.ok(state.apply(state.index + 1, command).ok);
    feed(state.index, state.takeChanges());
  };
  const job = { ops: [{ OP_ID: 'OP_TEST_DELAY' }], priority: 0, depends: [], reason: [] };
  apply({ type: 'job-submit', time: 1, request_id: 'request-1', jobs: [job, job, job] });
  for (const id of [1, 3]) apply({ type: 'job-cancel', time: 2, job: id });
  apply({ type: 'job-archive', time: 3, jobs: [1, 3] });
  return { state, archive, asked, has, lacks };
}

for (const host of ['has', 'lacks'] as const)
  test(`what leaves the state is found by number, by filter and with all, on a host that ${host} it`, async (t) => {
    const { state, asked, [host]: archive } = threeHosts(t);
    const seen = async (names: readonly string[], filter: QueryFilter | null, all = false) =>
      (await withArchived(state, archive, { names, filter, all }))?.map(
        (row) => `${row.id}${row.archived ? ` ${row.status}` : ''}`,
      );
    assert.deepEqual(await seen([], null, true), ['1 canceled', '2', '3 canceled']);
    assert.deepEqual(await seen(['1', '9'], null), ['1 canceled', '2']);
    assert.deepEqual(await seen([], ['&', ['?', 'archived'], ['>', 'id', 1]]), ['2', '3 canceled']);
    assert.equal(await seen([], ['>', 'id', 1]), undefined);
    assert.equal(await seen(['2'], null), undefined);
    assert.equal(asked.length > 0, host === 'lacks');
  });

test('much comes from another host in pages, and too much is refused as it is there', async (t) => {
  const { archive, asked, lacks } = threeHosts(t);
  for (const id of [1, 3]) archive.add({ id, ops: [{ result: 'é'.repeat(900_000) }] } as unknown as Job);
  assert.equal((await lacks.read(null, null)).length, 2);
  assert.deepEqual(asked, [1, 3, 3]);
  await assert.rejects(threeHosts(t, { answer_chars: 10 }).lacks.read(null, null), /narrower filter/);
});

test('a torn line costs that job alone, and one that comes twice is there once', async (t) => {
  const { dir, add, ids } = setUp(t);
  add(1);
  await ids();
  appendFileSync(join(dir, '0.jsonl'), '\n{"id":2,"op');
  add(3, 1);
  assert.deepEqual(await ids(), [1, 3]);
});

test('the oldest go when there are too many, and after they were unchanged for long enough', async (t) => {
  const { dir, env, archive, add, ids } = setUp(t, { total_bytes: 2_500, keep_s: 3 * 3_600 });
  add(1, 900, 1_000);
  assert.deepEqual(await ids(), [900, 1_000]);
  // Expiry must not depend on the wall clock. These files look as if it had jumped ahead by decades.
  for (const file of ['900.jsonl', '1000.jsonl']) utimesSync(join(dir, file), 0, 0);
  const pass = async (hours: number): Promise<readonly number[]> => {
    for (let hour = 0; hour < hours; hour += 1) {
      await env.advance(3_600_000);
      await ids();
    }
    return ids();
  };
  assert.deepEqual(await pass(2), [900, 1_000]);
  appendFileSync(join(dir, '1000.jsonl'), '\n');
  await pass(2);
  assert.deepEqual(await ids(), [1_000]);
  await archive.close();
  await env.advance(0);
  assert.equal(env.timers, 0);
});

test('jobs, answers and what waits are bounded', async (t) => {
  const { archive, add, ids } = setUp(t, {
    job_chars: 500,
    answer_chars: 150,
    unwritten_jobs: 2,
    waiting_reads: 1,
  });
  add(1, 2, 3);
  await Promise.all([
    assert.rejects(ids(), /use a narrower filter/),
    assert.rejects(ids(), /requests are waiting/),
  ]);
  const found = await archive.read([2, 3], () => true);
  assert.deepEqual(
    found.map(({ ops }) => ops[0]!.result),
    ['too large for the archive'],
  );
});

test('a disk that is nearly full or fails is a warning, and the archive goes on afterwards', async (t) => {
  const full = setUp(t, { spare_bytes: 2 ** 70 });
  full.add(1);
  assert.deepEqual(await full.ids(), []);
  assert.match(full.env.complaints.join(), /MiB are free/);

  const { dir, env, add, ids } = setUp(t);
  writeFileSync(dir, '');
  add(1);
  await assert.rejects(ids(), /ENOTDIR/);
  assert.equal(env.complaints.length, 1);
  rmSync(dir);
  add(2);
  assert.deepEqual(await ids(), [2]);
});
