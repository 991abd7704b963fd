import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { type FakeAgent, fakeJob, rowsHandler, runCli, startFakeAgent } from '../../testing/fake-agent.ts';
import { instances, nodes, resetFakeCluster } from '../../testing/fake-rows.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => resetFakeCluster(agent));

const run = (...argv: string[]) => runCli(agent.socket, ['node', ...argv]);
const submitted = () =>
  (agent.requests.findLast(({ method }) => method === 'submit')!.params.jobs as { ops: unknown[] }[])[0]!.ops;
const answers = (result: unknown) =>
  agent.handle('job.watch', ({ params }) => {
    const job = fakeJob(Number(params.job), 'success');
    const [op] = job.ops as object[];
    return { ...job, ops: [{ ...op, result }] };
  });

test('power status shows a row for each node, and fails when one could not be asked', async () => {
  answers([
    [
      [0, 'n1'],
      [0, { powered: true }],
    ],
    [
      [0, 'n2'],
      [0, { powered: false }],
    ],
  ]);
  const good = await run('power', 'status', '--oob-timeout', '5');
  assert.deepEqual([good.status, good.out], [0, 'Node Status\nn1   powered\nn2   unpowered\n']);
  assert.deepEqual(submitted(), [
    { OP_ID: 'OP_OOB_COMMAND', node_names: [], command: 'power-status', timeout: 5 },
  ]);
  answers([
    [
      [0, 'n1'],
      [2, null],
    ],
    [
      [0, 'n2'],
      [3, null],
    ],
  ]);
  const bad = await run('power', 'status', '--no-headers', '--separator', ':');
  assert.deepEqual([bad.status, bad.out], [1, 'n1:(nodata)\nn2:(unavail)\n']);
});

test('health: an item a line', async () => {
  answers([
    [
      [0, 'n1'],
      [
        0,
        [
          ['fan', 'OK'],
          ['psu', 'CRITICAL'],
        ],
      ],
    ],
    [
      [0, 'n2'],
      [0, []],
    ],
  ]);
  const { status, out } = await run('health', '--no-headers');
  assert.deepEqual([status, out], [0, 'n1 fan=OK\n   psu=CRITICAL\nn2\n']);
});

test('off and cycle name what will be lost and ask; without a terminal nothing is done', async () => {
  agent.handle(
    'query',
    rowsHandler({
      node: [
        { ...nodes[0], master: true, heard_ms: 10, health: 'member' },
        { ...nodes[1], master: false, heard_ms: 10, health: 'member' },
        { name: 'n3', master: false, heard_ms: null, health: 'lost' },
        { name: 'n4', master: false, heard_ms: 5, health: 'member' },
      ],
      instance: [
        ...instances.map((one) => ({ ...one, admin_state: one.name === 'db1' ? 'down' : 'up' })),
        { name: 'db2', pnode: 'n2', status: 'ERROR_up', admin_state: 'down' },
      ],
    }),
  );
  const { status, err } = await run('power', 'off', 'n2', 'n3');
  assert.equal(status, 13);
  assert.match(
    err,
    /power off n2 \(up\), killing these instances and losing their unsaved data: db2; n3 \(unreachable\), killing .*: web2\. Nothing was changed/,
  );
  assert.match(
    (await run('power', 'cycle', '--all')).err,
    /n2 \(up\).*n3 .*n4 \(up\), which has no running instances/,
  );
  assert.ok(agent.requests.every(({ method }) => method === 'query'));
  answers([
    [
      [0, 'n2'],
      [0, null],
    ],
  ]);
  const done = await run('power', 'off', '-f', '--ignore-status', 'n2');
  assert.deepEqual([done.status, done.out], [0, 'Node Status\nn2   invoked\n']);
  assert.deepEqual(submitted(), [
    { OP_ID: 'OP_OOB_COMMAND', node_names: ['n2'], command: 'power-off', ignore_status: true },
  ]);
});

test('what makes no sense is refused, and nothing sent', async () => {
  for (const [line, message] of [
    ['power of n1', /unknown power command "of"/],
    ['power off', /no node was given/],
    ['power cycle', /no node was given/],
    ['power on --all n1', /cannot be combined/],
    ['power on n1 --power-delay soon', /"soon"/],
    ['health --oob-timeout 0', /"0"/],
  ] as const) {
    agent.requests.length = 0;
    const { status, err } = await run(...line.split(' '));
    assert.equal(status, 2, line);
    assert.match(err, message, line);
    assert.deepEqual(agent.requests, [], line);
  }
});
