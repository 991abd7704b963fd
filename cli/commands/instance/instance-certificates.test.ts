import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type FakeAgent, fakeJob, rowsHandler, runCli, startFakeAgent } from '../../testing/fake-agent.ts';

async function startAgent(t: TestContext, feature_level: number): Promise<FakeAgent> {
  const agent = await startFakeAgent();
  t.after(() => agent.close());
  const instance = [
    { name: 'win1', uuid: 'a', state_disks: [{ role: 'secure_boot' }] },
    { name: 'web1', uuid: 'b', state_disks: [{ role: 'uefi' }] },
  ];
  agent.handle('query', rowsHandler({ instance, cluster: [{ feature_level }] }));
  agent.handle('status', () => ({ feature_level, cluster_name: 'lab' }));
  agent.handle('submit', () => ({ jobs: [1] }));
  agent.handle('job.watch', () => fakeJob(1, 'success', { result: [] }));
  return agent;
}

const submits = ({ requests }: FakeAgent): number =>
  requests.filter(({ method }) => method === 'submit').length;

test('enroll-certificates warns about BitLocker, and submits nothing until that is confirmed', async (t) => {
  const agent = await startAgent(t, 7);
  assert.match((await runCli(agent.socket, ['instance', 'enroll-certificates', 'win1'])).err, /BitLocker/);
  assert.equal(submits(agent), 0);
  assert.equal((await runCli(agent.socket, ['instance', 'enroll-certificates', '-f', 'win1'])).status, 0);
  assert.equal(submits(agent), 1);
});

test('enroll-certificates is refused until the cluster is upgraded', async (t) => {
  const agent = await startAgent(t, 6);
  const { err } = await runCli(agent.socket, ['instance', 'enroll-certificates', '-f', 'win1']);
  assert.match(err, /needs feature level 7.*skein cluster upgrade/s);
  assert.equal(submits(agent), 0);
});

test('instance info shows the certificates, and works with an agent that cannot report them', async (t) => {
  const agent = await startAgent(t, 7);
  const info = async (name: string): Promise<string> =>
    (await runCli(agent.socket, ['instance', 'info', name])).out;
  assert.match(await info('win1'), /Instance win1.*Certificates: +not known/s);
  const present = [
    { variable: 'db', name: 'Windows UEFI CA 2023', sha256: '1' },
    { variable: 'db', name: null, sha256: '2' },
  ];
  agent.handle('instance.secure-boot', () => ({ certificates: { present, missing: ['X'] }, problem: null }));
  assert.match(
    await info('win1'),
    /\(db\): +Windows UEFI CA 2023\n +1 other certificate\n.*\(KEK\): +none\n +Missing: +X\n.*enroll-certificates win1/,
  );
  assert.doesNotMatch(await info('web1'), /certificates/i);
});

test('a dry run of enroll-certificates fails if the node lacks the program', async (t) => {
  const agent = await startAgent(t, 7);
  const certificates = { present: [], missing: ['X'] };
  agent.handle('instance.secure-boot', () => ({ certificates, problem: 'install it' }));
  const { status, err } = await runCli(agent.socket, [
    'instance',
    'enroll-certificates',
    '--dry-run',
    'win1',
  ]);
  assert.deepEqual([status, submits(agent)], [1, 0]);
  assert.match(err, /cannot add the certificates: install it/);
});

test('enroll-certificates warns about BitLocker even if it does not ask', async (t) => {
  const agent = await startAgent(t, 7);
  assert.match(
    (await runCli(agent.socket, ['instance', 'enroll-certificates', '-f', 'win1'])).err,
    /BitLocker/,
  );
});
