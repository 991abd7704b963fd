import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { type FakeAgent, rowsHandler, runCli, startFakeAgent } from '../../testing/fake-agent.ts';

const prefix = 'ganeti:watcher:autorepair';
let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => {
  agent.requests.length = 0;
  agent.handle(
    'query',
    rowsHandler({
      cluster: [{ name: 'c', tags: [] }],
      group: [],
      node: [
        { name: 'n1', tags: [`${prefix}:suspend:5`, `${prefix}:failover`], health: 'member' },
        { name: 'n2', tags: [], health: 'ailing', health_reason: 'a fan stands still' },
      ],
      instance: [{ name: 'web', tags: [`${prefix}:suspend`] }],
      job: [
        {
          id: 7,
          status: 'running',
          summary: 'INSTANCE_MIGRATE(db)',
          end_ts: null,
          reason: [['skein:repair', 'node n2 is ailing', 1]],
        },
        {
          id: 8,
          status: 'success',
          summary: 'INSTANCE_MIGRATE(x)',
          end_ts: 9,
          reason: [['skein:repair', 'old', 1]],
        },
      ],
    }),
  );
  agent.handle('submit', () => ({ jobs: [12] }));
});

const ops = () =>
  (
    agent.requests.find(({ method }) => method === 'submit')?.params as
      | { jobs: { ops: unknown[] }[] }
      | undefined
  )?.jobs[0]?.ops;
const repair = (word: string, ...argv: string[]) =>
  runCli(agent.socket, ['repair', word, ...(word === 'status' ? [] : ['--submit']), ...argv]);

test('suspend: the cluster for ever, or one object for a time, in the place of what was said before', async () => {
  assert.equal((await repair('suspend')).status, 0);
  assert.deepEqual(ops(), [{ OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags: [`${prefix}:suspend`] }]);
  agent.requests.length = 0;
  const from_s = Date.now() / 1000 + 7_200;
  assert.equal((await repair('suspend', 'node', 'n1', '--for', '2h')).status, 0);
  const [set, unset] = ops() as { tags: string[]; name: string }[];
  const until_s = Number(set!.tags[0]!.slice(`${prefix}:suspend:`.length));
  assert.ok(until_s >= from_s && until_s <= from_s + 60, String(until_s));
  assert.deepEqual(unset, { OP_ID: 'OP_TAGS_DEL', kind: 'node', name: 'n1', tags: [`${prefix}:suspend:5`] });
});

test('resume takes every suspension off, and says when there was none', async () => {
  assert.equal((await repair('resume', 'instance', 'web')).status, 0);
  assert.deepEqual(ops(), [
    { OP_ID: 'OP_TAGS_DEL', kind: 'instance', name: 'web', tags: [`${prefix}:suspend`] },
  ]);
  agent.requests.length = 0;
  const nothing = await repair('resume', 'node', 'n2');
  assert.equal(nothing.status, 0);
  assert.match(nothing.err, /No repair suspension is set on n2/);
  assert.equal(ops(), undefined);
});

test('status: suspensions, nodes that are not well, repairs under way', async () => {
  const { out } = await repair('status');
  assert.deepEqual(
    out
      .trimEnd()
      .split('\n')
      .map((line) => line.trimEnd()),
    [
      'Object       State',
      'node n1      was suspended until 1970-01-01 00:00:05 UTC',
      'node n2      degraded: a fan stands still',
      'instance web suspended until it is resumed',
      'job 7        running INSTANCE_MIGRATE(db): node n2 is ailing',
    ],
  );
});

test('what is too much, or no duration, changes nothing', async () => {
  assert.equal((await repair('suspend', 'node', 'n1', 'n2')).status, 2);
  assert.equal((await repair('suspend', '--for', 'long')).status, 2);
  assert.equal(ops(), undefined);
});
