import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fakeJob, no_answer, rowsHandler, runCli, startFakeAgent } from '../testing/fake-agent.ts';

async function startAgent(t) {
  const agent = await startFakeAgent();
  t.after(() => agent.close());
  agent.handle(
    'query',
    rowsHandler({
      cluster: [{ enabled_hypervisors: ['kvm'], enabled_disk_templates: ['file'] }],
      group: [{ name: 'a', ipolicy: { 'disk-templates': ['file'] }, diskparams: {} }],
      node: [{ name: 'n1', group: 'a', vm_capable: true }],
    }),
  );
  agent.handle('submit', () => ({ jobs: [1] }));
  return agent;
}

test('--clean-up --force lists what it has removed', async (t) => {
  const agent = await startAgent(t);
  agent.handle('job.watch', () => fakeJob(1, 'success', { result: ['instance a', 'network b'] }));
  const { status, err } = await runCli(agent.socket, ['cluster', 'burnin', '--clean-up', '-f']);
  assert.equal(status, 0, err);
  assert.match(err, /Removed instance a\nRemoved network b\n/);
});

for (const signal of ['SIGINT', 'SIGTERM'] as const)
  test(`${signal} cancels the supervising job and prints the report`, async (t) => {
    const agent = await startAgent(t);
    agent.handle('job.watch', () => {
      child.kill(signal);
      return no_answer;
    });
    agent.handle('job.cancel', () => {
      agent.handle('job.watch', () => fakeJob(1, 'success'));
      return {};
    });
    const printed = Promise.withResolvers<string>();
    const child = execFile(
      process.execPath,
      [`${import.meta.dirname}/../main.ts`, '--socket', agent.socket, '--json', 'cluster', 'burnin'],
      { timeout: 60_000, killSignal: 'SIGKILL' },
      (_error, stdout) => printed.resolve(stdout),
    );
    const report = await printed.promise;
    assert.equal(child.exitCode, 1);
    assert.deepEqual(
      JSON.parse(report).results.map(({ step, error }) => [step, error]),
      [
        ['interrupted', 'the command was interrupted'],
        ['clean-up', null],
      ],
    );
  });
