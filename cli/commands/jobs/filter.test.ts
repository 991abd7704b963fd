import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { type FakeAgent, runCli, startFakeAgent } from '../../testing/fake-agent.ts';
import { serveRows } from '../../testing/fake-rows.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
  agent.handle('filter.set', () => ({ uuid: 'f1' }));
  agent.handle('filter.delete', () => null);
  const rule = { uuid: 'f1', watermark: 7, priority: 0, predicates: [['jobid', ['>', 'id', 2]]] };
  const filters = [{ ...rule, action: 'PAUSE', reason_trail: [['me', 'why', 1]] }];
  agent.handle('filter.list', () => ({ filters }));
  serveRows(agent, { filter: filters });
  agent.handle('queue.drain', () => null);
  agent.handle('queue.info', () => ({ drained: true, running: 2, waiting: 3 }));
  agent.handle('job.autoarchive', () => ({ archived: 4 }));
});
after(() => agent.close());
beforeEach(() => {
  agent.requests.length = 0;
});
const run = (...argv: string[]) => runCli(agent.socket, argv);

test('rules are made, replaced, listed and deleted', async () => {
  const predicates = '[["jobid", [">", "id", "watermark"]]]';
  const added = await run(
    'filter',
    'add',
    '--priority',
    '5',
    '--action',
    'rate_limit 3',
    '--predicates',
    predicates,
  );
  assert.deepEqual([added.status, added.out], [0, 'f1\n']);
  const [{ params }] = agent.requests as [(typeof agent.requests)[0]];
  assert.deepEqual(
    [params.priority, params.action, params.predicates, 'uuid' in params],
    [5, ['RATE_LIMIT', 3], [['jobid', ['>', 'id', 'watermark']]], false],
  );
  await run('filter', 'replace', 'f1', '--action', 'PAUSE');
  assert.equal(agent.requests[1]?.params.uuid, 'f1');
  assert.partialDeepStrictEqual(await run('filter', 'delete', 'f1'), {
    status: 0,
    err: 'Removed job filter f1\n',
  });
  const { out } = await run('filter', 'list');
  assert.match(
    out,
    /^UUID +Watermark +Priority.*\nf1 +7 +0 +\[\["jobid",\[">","id",2\]\]\] PAUSE +\[\["me","why",1\]\]\n$/,
  );
  assert.match((await run('filter', 'info', 'f9')).err, /job filter "f9" does not exist/);
});

test('a rule that cannot be read is not sent', async () => {
  for (const [option, text, error] of [
    ['--action', 'STOP', /--action: invalid value "STOP"/],
    ['--action', 'RATE_LIMIT 0', /expected a whole number of at least 1/],
    ['--predicates', '{', /--predicates: /],
    ['--predicates', '{}', /expected a JSON list, but got "\{\}"/],
  ] as const) {
    const { status, err } = await run('filter', 'add', option, text);
    assert.equal(status, 2);
    assert.match(err, error);
  }
  assert.deepEqual(agent.requests, []);
});

test('the queue is drained, undrained and told of; old jobs are dropped', async () => {
  await run('cluster', 'queue', 'drain');
  await run('cluster', 'queue', 'undrain');
  assert.deepEqual(
    agent.requests.map(({ params }) => params),
    [{ drained: true }, { drained: false }],
  );
  assert.equal(
    (await run('cluster', 'queue', 'info')).out,
    'The drain flag is set; jobs: 2 running, 3 waiting\n',
  );
  assert.equal((await run('job', 'autoarchive', '2h')).out, '4 archived\n');
  assert.deepEqual(agent.requests.at(-1)?.params, { age_s: 7200 });
});
