/** Tests the job queue through an agent's API: draining, job filters, and archiving old jobs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { QueryAnswer } from '../../../src/node/services/query/types.ts';
import { Trace } from '../../kit/trace.ts';
import { SimCluster } from '../cluster.ts';

const habits = {
  sync_ms: 1,
  pipe_ms: 0.1,
  deaf_guests: 0,
  mute_monitors: 0,
  master_ip_fails: 0,
  master_ip_hangs: 0,
  os_fails: 0,
  start_fails: 0,
};

/** Creates a cluster of one node, and returns a function that calls its agent. */
async function found() {
  const cluster = new SimCluster({
    seed: 1,
    nodes: 1,
    trace: new Trace(),
    turn: (next) => void setImmediate(next),
    drift: 0,
    lease: 'scaled',
    candidate_pool_size: 3,
    delays: { least_ms: 0.1, mean_ms: 0.3 },
    habits,
  });
  await cluster.found();
  return async (method: string, params: object): Promise<unknown> => {
    const answer = cluster.hosts[0]!.agent!.call(method, params as Record<string, unknown>).catch(
      (error: Error & { code: string }) => `${error.code}: ${error.message}`,
    );
    return cluster.done('an answer', 30_000, answer);
  };
}

test('a drained queue takes no jobs; rules are kept, shown in order, and hold jobs until they are deleted', async () => {
  const call = await found();
  const submit = (request_id: string) =>
    call('submit', { request_id, jobs: [{ ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 0 }] }] });

  assert.deepEqual(await submit('request-1'), { jobs: [1] });
  await call('queue.drain', { drained: true });
  assert.match(String(await submit('request-2')), /the job queue is drained/);
  assert.deepEqual(await submit('request-1'), { jobs: [1] }, 'told again what was taken before');
  await call('queue.drain', { drained: false });

  const pause = { predicates: [['jobid', ['>', 'id', 'watermark']]], action: 'PAUSE', priority: 5 };
  const { uuid } = (await call('filter.set', pause)) as { uuid: string };
  assert.match(String(await call('filter.set', { action: 'STOP' })), /^invalid: .*filter\.action/);
  assert.match(
    String(await call('filter.set', { predicates: [['job', []]] })),
    /^invalid: .*jobid, opcode, reason/,
  );
  await call('filter.set', { uuid: 'first', reason: [['me', 'why', 1]] });
  const { filters } = (await call('filter.list', {})) as { filters: { uuid: string; watermark: number }[] };
  assert.deepEqual(
    filters.map((filter) => [filter.uuid, filter.watermark]),
    [
      ['first', 1],
      [uuid, 1],
    ],
  );
  assert.deepEqual(await submit('request-3'), { jobs: [2] });
  assert.deepEqual(await call('job.why', { job: 2 }), { why: `is held by job filter ${uuid}` });
  assert.deepEqual(await call('queue.info', {}), { drained: false, running: 0, waiting: 1 });
  await call('filter.delete', { uuid });
  assert.match(String(await call('filter.delete', { uuid })), /^not-found: /);
  await call('job.watch', { job: 2 });
  assert.deepEqual(await call('job.autoarchive', { age_s: 3600 }), { archived: 0 });
  assert.deepEqual(await call('job.autoarchive', { age_s: 0 }), { archived: 2 });

  await call('queue.drain', { drained: true });
  const suspend = 'ganeti:watcher:autorepair:suspend:99';
  const tag = async (request_id: string, OP_ID: string, ...tags: string[]) =>
    JSON.stringify(await call('submit', { request_id, jobs: [{ ops: [{ OP_ID, kind: 'cluster', tags }] }] }));
  assert.match(await tag('watcher-1', 'OP_TAGS_SET', suspend, 'ganeti:watcher:pause:until:99'), /^{"jobs"/);
  assert.match(await tag('watcher-2', 'OP_TAGS_DEL', suspend), /^{"jobs"/);
  assert.match(await tag('watcher-3', 'OP_TAGS_SET', suspend, 'other'), /is drained/);
});

test('queries as jobs answer as those without the queue, within a bound', async () => {
  const call = await found();
  let job = 0;
  async function run(id: string, params: object = {}): Promise<unknown> {
    job += 1;
    const jobs = [{ ops: [{ OP_ID: `OP_${id}`, ...params }] }];
    assert.deepEqual(await call('submit', { request_id: `request-${job}`, jobs }), { jobs: [job] });
    await call('job.watch', { job });
    const answer = await call('query', { resource: 'job', names: [String(job)], fields: ['opresult'] });
    return (answer as { rows: { opresult: unknown[] }[] }).rows[0]!.opresult[0];
  }
  const config = (...output_fields: string[]) => run('CLUSTER_CONFIG_QUERY', { output_fields });

  assert.deepEqual(await run('CLUSTER_QUERY'), await call('cluster.info', {}));
  assert.deepEqual(await run('QUERY_FIELDS', { what: 'os' }), await call('query.fields', { what: 'os' }));
  const asked = { what: 'os', fields: ['name', 'valid', 'colour'] };
  const { fields, data } = (await call('query2', asked)) as QueryAnswer;
  assert.deepEqual(await run('QUERY', asked), { fields, data });
  assert.match(
    String(await run('QUERY', { ...asked, qfilter: ['?', 'colour'] })),
    /^OpPrereqError.*colour.*wrong_input$/,
  );

  assert.deepEqual(await config('master_node', 'drain_flag', 'watcher_pause', 'os_api_version'), [
    'n1',
    false,
    null,
    20,
  ]);
  await run('TAGS_SET', { kind: 'cluster', tags: ['ganeti:watcher:pause:until:9000000000'] });
  assert.deepEqual(await config('watcher_pause'), [9e9]);
  assert.match(String(await config('rapi_pem')), /unknown output field "rapi_pem": expected one of/);

  const os = String(data[0]![0]![1]);
  const diagnose = (...output_fields: string[]) => run('OS_DIAGNOSE', { output_fields, names: [os] });
  assert.deepEqual(await diagnose('name'), [[os]]);
  assert.deepEqual(await run('OS_DIAGNOSE', { output_fields: ['name'], names: ['other'] }), []);
  const all = await run('OS_DIAGNOSE', { output_fields: ['hidden', 'blacklisted', 'valid'] });
  assert.deepEqual(
    all,
    data.map(() => [false, false, true]),
  );
  await run('CLUSTER_SET_PARAMS', {
    hidden_os: [['add', os]],
    osparams: { [os]: { long: 'x'.repeat(1_000) } },
  });
  assert.deepEqual(await diagnose('name'), []);
  assert.deepEqual(await diagnose('hidden'), [[true]]);
  assert.match(String(await config(...Array(100).fill('osparams'))), /a job result is limited to 65536/);
  assert.match(
    String(await run('TEST_DUMMY', { fail: true, result: 7 })),
    /^OpExecError.*failed as requested: 7/,
  );
});
