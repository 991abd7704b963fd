import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { FakeError, fakeJob, no_answer, runCli, startFakeAgent } from '../testing/fake-agent.ts';

const agent = await startFakeAgent();
after(() => agent.close());
const manual_url = 'https://192.0.2.1:5080/ui/manual/';
beforeEach(() => agent.handle('status', () => ({ manual_url })));
agent.handle('submit', () => ({ jobs: [7] }));

const run = (line: string) => runCli(agent.socket, line.split(' '));
const links = async (line: string) => (await run(line)).err.match(/^Runbook: .*/gm);
const linkTo = (name: string): string => `Runbook: ${manual_url}runbooks/${name}.html`;

test('an error ends with its runbook, which is a file if the agent does not name its address', async () => {
  agent.handle('query2', () => {
    throw new FakeError('no-quorum', 'nobody leads', 'wait');
  });
  assert.equal((await run('node list')).err, `skein: nobody leads\nTry: wait\n${linkTo('quorum-lost')}\n`);
  assert.equal((await run('gnt-node list')).err, 'skein: nobody leads\nTry: wait\n');
  agent.handle('status', () => no_answer);
  assert.deepEqual(await links('node list'), ['Runbook: /usr/share/doc/skein/runbooks/quorum-lost.md']);
});

test('a failed job has a link, except in the programs of Ganeti', async () => {
  agent.handle('job.watch', () => fakeJob(7, 'error', { result: ['OpExecError', ['no bridge']] }));
  assert.deepEqual(await links('instance startup web1'), [linkTo('guest-does-not-start')]);
  assert.equal(await links('gnt-instance startup web1'), null);
});

test('a verification names each runbook once', async () => {
  const texts = [
    'disk/0 is out of sync on node n2',
    'disk/1 is out of sync on node n2',
    'is lost: no heartbeat',
  ];
  const findings = texts.map((text) => ['ERROR', 'CODE', 'node', 'n2', text]);
  agent.handle('job.watch', () => fakeJob(7, 'success', { result: [false, findings] }));
  assert.deepEqual(await links('cluster verify'), [linkTo('mirror-out-of-sync'), linkTo('host-died')]);
  assert.equal(await links('cluster verify --error-codes'), null);
});

test('each listed problem has its link', async () => {
  const problem = {
    kind: 'pool-nearly-full',
    severity: 'warning',
    since: null,
    text: 'Full.',
    next: 'Add.',
    command: null,
  };
  agent.handle('alert.list', () => ({
    problems: [problem],
    problems_omitted: 0,
    stale_s: null,
    raised: [],
    targets: [],
  }));
  assert.ok((await run('alert list')).out.includes(`  Add.\n  ${linkTo('disk-full')}\n`));
});
