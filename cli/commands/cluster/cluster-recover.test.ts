import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import type { RecoverLook } from '../../../src/node/base/api/api-data.ts';
import { type FakeAgent, FakeError, runCli, startFakeAgent } from '../../testing/fake-agent.ts';

let agent: FakeAgent;
beforeEach(async () => {
  agent = await startFakeAgent();
});
afterEach(() => agent.close());

const look: RecoverLook = {
  cluster_name: 'lab',
  name: 'n3',
  refusal: null,
  next: '',
  last: { index: 120, term: 4, time: 1_700_000_000 },
  commit: 119,
  nodes: [
    { name: 'n3', voter: true, answers: true, silent_since: null, last_index: 120 },
    { name: 'n1', voter: true, answers: false, silent_since: 1_700_000_100, last_index: null },
    { name: 'n2', voter: true, answers: false, silent_since: null, last_index: null },
    { name: 'n4', voter: false, answers: true, silent_since: null, last_index: 118 },
  ],
  jobs: [7, 8],
  instances: [
    { name: 'web', node: 'n1', guarded: true },
    { name: 'db', node: 'n3', guarded: true },
  ],
  unseen: [],
};
const status = {
  name: 'n3',
  role: 'leader',
  established: true,
  leader: 'n3',
  warnings: ['it was recovered'],
};

function serve(seen: RecoverLook = look): void {
  agent.handle('recover.look', () => seen);
  agent.handle('status', () => status);
  agent.handle('cluster.recover', ({ params }) => {
    if (params.cluster_name !== 'lab') throw new FakeError('invalid', `not ${params.cluster_name}`);
    return { cluster_name: 'lab', generation: 5, copy: '/data/before' };
  });
  agent.handle('cluster.follow', () => ({
    cluster_name: 'lab',
    generation: 5,
    recovered_by: 'n3',
    copy: '/data/before',
  }));
  agent.handle('recover.word', () => null);
}
const asked = (method: string) => agent.requests.filter((request) => request.method === method);

test('a recovery lists the unreachable nodes and the risks, and asks for the name of the cluster', async () => {
  serve();
  const done = await runCli(agent.socket, ['cluster', 'recover'], { tty: true, input: 'lab\n' });
  assert.equal(done.status, 0, done.err);
  for (const said of [
    /n1, a voter, since 2023-11-14T22:15:00Z/,
    /n2, a voter, no heartbeat since this agent started/,
    /log ends at entry 120 of term 4, written at 2023-11-14T22:13:20Z; it is known to be committed up to entry 119/,
    /No reachable node has a newer Raft log: n4 \(up to entry 118\)/,
    /that only n1, n2 had, made after 2023-11-14T22:13:20Z/,
    /Unfinished jobs will continue: 7, 8/,
    /web on n1/,
    /db will run on this node. They may also be running on n1, n2: power those nodes off first/,
    /on n4: skein cluster recover --follow/,
    /Type the name of the cluster to continue:/,
  ])
    assert.match(done.err, said);
  assert.deepEqual(asked('cluster.recover')[0]?.params, { cluster_name: 'lab', off: [] });
  assert.match(done.out, /Recovered cluster lab; the leader is n3. The old Raft log is in \/data\/before/);
});

test('nothing is recovered unless the right name of the cluster is given', async () => {
  serve();
  const declined = await runCli(agent.socket, ['cluster', 'recover'], { tty: true, input: '\n' });
  assert.equal(declined.status, 13);
  const alone = await runCli(agent.socket, ['cluster', 'recover']);
  assert.equal(alone.status, 13);
  assert.match(alone.err, /--yes-i-lose-what-only-they-knew CLUSTER/);
  assert.equal(asked('cluster.recover').length, 0);
  const other = await runCli(agent.socket, ['cluster', 'recover', '--yes-i-lose-what-only-they-knew', 'x']);
  assert.notEqual(other.status, 0);
  assert.match(other.err, /not x/);
});

test('a refused recovery names the next step, and asks for no confirmation', async () => {
  serve({ ...look, refusal: 'n4 has more of the log', next: 'skein cluster recover on n4' });
  const refused = await runCli(agent.socket, ['cluster', 'recover'], { tty: true, input: 'lab\n' });
  assert.equal(refused.status, 1);
  assert.match(refused.err, /cannot recover: n4 has more of the log\nTry: skein cluster recover on n4/);
  assert.equal(asked('cluster.recover').length, 0);
});

test('--off confirms a power-off during or after a recovery, and --follow rejoins', async () => {
  serve();
  const sure = ['--yes-i-lose-what-only-they-knew', 'lab'];
  const first = await runCli(agent.socket, ['cluster', 'recover', '--off', 'n1,n2', ...sure]);
  assert.match(
    first.err,
    /You confirm that these nodes are powered off, and stay off until they have left the cluster: n1, n2/,
  );
  assert.deepEqual(asked('cluster.recover')[0]?.params, { cluster_name: 'lab', off: ['n1', 'n2'] });
  serve({ ...look, refusal: 'n3 leads', unseen: [{ name: 'n1', word: false }] });
  const later = await runCli(agent.socket, ['cluster', 'recover', '--off', 'n1']);
  assert.equal(later.status, 0, later.err);
  assert.deepEqual(asked('recover.word')[0]?.params, { node: 'n1' });
  const unknown = await runCli(agent.socket, ['cluster', 'recover', '--off', 'n1,n4']);
  assert.match(unknown.err, /n3 leads/);
  const followed = await runCli(agent.socket, ['cluster', 'recover', '--follow', ...sure]);
  assert.match(followed.out, /n3 has rejoined; the leader is n3. The old Raft log is in/);
});
