import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { type FakeAgent, fakeJob, runCli, startFakeAgent } from '../testing/fake-agent.ts';
import { resetFakeCluster, serveRows } from '../testing/fake-rows.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());

const node = (name: string, more: object = {}) => ({
  name,
  group: 'default',
  master: name === 'n1',
  voter: true,
  ndparams: { oob_program: '/oob' },
  ...more,
});
const instance = [{ name: 'web1', pnode: 'n3', admin_state: 'up' }];
const nodes = [node('n1'), node('n2'), node('n3')];

beforeEach(() => {
  resetFakeCluster(agent);
  serveRows(agent, { node: nodes, instance, group: [{ name: 'default' }] });
});
const epo = (line: string) => runCli(agent.socket, ['gnt-cluster', 'epo', ...line.split(' ')]);
const submitted = () =>
  agent.requests
    .filter(({ method }) => method === 'submit')
    .flatMap(({ params }) => (params.jobs as { ops: Record<string, unknown>[] }[]).flatMap(({ ops }) => ops));

test('hosts go down in order, and only then are switched off', async () => {
  agent.handle('job.watch', ({ params }) =>
    fakeJob(Number(params.job), 'success', {
      result: [
        [
          [0, 'n3'],
          [0, null],
        ],
      ],
    }),
  );
  const { status, out } = await epo('-f --shutdown-timeout 5 n3');
  assert.deepEqual([status, out], [0, 'Node Status\nn3   invoked\n']);
  const [down, off, ...rest] = submitted();
  assert.deepEqual(down, {
    OP_ID: 'OP_NODE_GO_DOWN',
    node_name: 'n3',
    time_limit: 0,
    shutdown_timeout: 5,
  });
  assert.deepEqual(
    [off!.OP_ID, off!.command, off!.node_names, rest],
    ['OP_OOB_COMMAND', 'power-off', ['n3'], []],
  );
});

test('a host that does not go down stays on', async () => {
  agent.handle('job.watch', ({ params }) => fakeJob(Number(params.job), 'error', { result: ['e', ['no']] }));
  assert.equal((await epo('-f n3')).status, 1);
  assert.equal(submitted().length, 1);
});

test('refused: the leader by name, so many that nobody could switch them on, hosts without a program', async () => {
  const cases: readonly (readonly [string, number, RegExp])[] = [
    ['-f n1', 1, /n1 is the leader/],
    ['-f --all', 1, /1 of 3 voting nodes would be left/],
    ['-f --groups default', 1, /1 of 3 voting/],
    ['n3', 13, /will shut down web1, and power off n3/],
    ['-f --all n3', 2, /--all alone/],
    ['-f', 2, /expected node names/],
  ];
  for (const [line, status, message] of cases) {
    const answer = await epo(line);
    assert.equal(answer.status, status, line);
    assert.match(answer.err, message);
  }
  serveRows(agent, { node: [...nodes.slice(0, 2), node('n3', { ndparams: { oob_program: '' } })], instance });
  assert.match((await epo('-f n3')).err, /n3 has no out-of-band script/);
  assert.deepEqual(submitted(), []);
});
