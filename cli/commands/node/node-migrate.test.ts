import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import {
  type FakeAgent,
  type FakeHandler,
  fakeJob,
  runCli,
  startFakeAgent,
} from '../../testing/fake-agent.ts';
import { resetFakeCluster } from '../../testing/fake-rows.ts';

/** Ends every job successfully. Job 40 reports that it has submitted jobs 41 and 42. */
const jobsEnd: FakeHandler = ({ params }) => {
  const jobs = [41, 42].map((id) => [true, id]);
  return fakeJob(Number(params.job), 'success', params.job === 40 ? { result: { jobs } } : {});
};

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => {
  resetFakeCluster(agent);
  agent.handle('submit', () => ({ jobs: [40] }));
  agent.handle('job.watch', jobsEnd);
});

const migrate = (...argv: string[]) => runCli(agent.socket, ['node', 'migrate', ...argv]);
const submitted = () =>
  agent.requests.flatMap(({ method, params }) =>
    method === 'submit' ? (params.jobs as { ops: unknown[] }[]).flatMap(({ ops }) => ops) : [],
  );
const watched = () =>
  agent.requests.flatMap(({ method, params }) => (method === 'job.watch' ? [params.job] : []));

test('Ganeti’s options become parameters; two that exclude each other do not', async () => {
  assert.equal((await migrate('-f', 'n1', '--submit')).status, 0);
  const options = ['-n', 'n2', '--migration-mode', 'live', '--ignore-ipolicy', '-f', '--submit'];
  assert.equal((await migrate('n1', ...options)).status, 0);
  assert.deepEqual(submitted(), [
    { OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1' },
    { OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1', target_node: 'n2', mode: 'live', ignore_ipolicy: true },
  ]);
  assert.deepEqual(watched(), []);
  agent.requests.length = 0;
  const wrong = await migrate('n1', '-f', '--non-live', '--migration-mode', 'live');
  assert.equal(wrong.status, 2);
  assert.deepEqual(agent.requests, []);
});

test('its jobs are waited for; one that fails is named, and is status 1', async () => {
  assert.equal((await migrate('-f', 'n1')).status, 0);
  assert.deepEqual(watched(), [40, 41, 42]);
  const shown = JSON.parse((await migrate('-f', 'n1', '--json')).out) as { id: number }[];
  assert.deepEqual(
    shown.map(({ id }) => id),
    [40, 41, 42],
  );
  const problem = { status: 'error', result: ['OpPrereqError', ['no room', 'insufficient_resources']] };
  agent.handle('job.watch', (request) =>
    request.params.job === 41 ? fakeJob(41, 'error', problem) : jobsEnd(request),
  );
  agent.requests.length = 0;
  const failed = await migrate('-f', 'n1');
  assert.equal(failed.status, 1);
  assert.match(failed.err, /job 41 failed: no room/);
  assert.deepEqual(watched(), [40, 41, 42], 'the others are waited for all the same');
});

test('it asks first, naming what is up there', async () => {
  agent.handle('query', ({ params }) => ({
    rows:
      params.resource === 'node'
        ? [{ name: 'n1' }]
        : [
            { name: 'web1', pnode: 'n1', admin_state: 'up' },
            { name: 'db1', pnode: 'n1', admin_state: 'down' },
            { name: 'web2', pnode: 'n2', admin_state: 'up' },
          ],
    stale_ms: null,
  }));
  const silent = await migrate('n1');
  assert.equal(silent.status, 13);
  assert.match(silent.err, /This will migrate 1 instance off node n1: web1\./);
  assert.deepEqual(submitted(), []);
  const yes = await runCli(agent.socket, ['node', 'migrate', 'n1', '--submit'], { tty: true, input: 'y\n' });
  assert.equal(yes.status, 0);
  assert.deepEqual(submitted(), [{ OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1' }]);
});
