/**
 * Tests the standard output of commands that need several nodes, which the comparison with a single-node
 * Ganeti cluster cannot cover.
 */
import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { type FakeAgent, fakeJob, runCli, startFakeAgent } from '../testing/fake-agent.ts';
import { resetFakeCluster, serveRows } from '../testing/fake-rows.ts';

let agent: FakeAgent;
before(async () => {
  agent = await startFakeAgent();
});
after(() => agent.close());
beforeEach(() => resetFakeCluster(agent));

const linesOf = async (line: string) =>
  (await runCli(agent.socket, line.split(' '))).out.split('\n').slice(0, -1);

/**
 * Lets job 40 report that it has submitted jobs 41 and 42. The job with the ID `failing` ends with an error.
 */
function leaveTwo(failing: number | null): void {
  const result = { jobs: [41, 42].map((id) => [true, id]) };
  agent.handle('job.watch', ({ params: { job } }) =>
    fakeJob(Number(job), job === failing ? 'error' : 'success', job === 40 ? { result } : {}),
  );
}

const waits = ['Submitted jobs 41, 42', 'Waiting for job 41 ...', 'Waiting for job 42 ...'];

test('gnt-node migrate says how it went', async () => {
  leaveTwo(null);
  assert.deepEqual(await linesOf('gnt-node migrate -f n1'), [
    ...waits,
    'All instances migrated successfully.',
  ]);
  assert.deepEqual(await linesOf('node migrate -f n1'), []);
  leaveTwo(42);
  assert.deepEqual(await linesOf('gnt-node migrate -f n1'), [
    ...waits,
    'There were 1 errors during the node migration.',
  ]);
  leaveTwo(40);
  assert.deepEqual(await linesOf('gnt-node migrate -f n1'), []);
  serveRows(agent, { node: [{ name: 'n1', pinst_cnt: 0 }] });
  assert.deepEqual(await linesOf('gnt-node migrate -f n1'), ['No primary instances on node n1, exiting.']);
});

test('other commands that move instances have their closing lines', async () => {
  for (const [line, closing] of [
    ['gnt-node evacuate -f n1', 'All instances evacuated successfully.'],
    ['gnt-group evacuate default', 'All instances evacuated successfully.'],
    ['gnt-node failover -f n1', 'All 1 instance(s) failed over successfully.'],
    ['gnt-instance change-group web1', "Instance 'web1' changed group successfully."],
  ] as const)
    assert.equal((await linesOf(line)).at(-1), closing, line);
});

test('the log of a job is on standard output, after the time', async () => {
  const log = [[1, [1_800_000_000, 0], 'warning', 'careful']];
  agent.handle('job.watch', () => fakeJob(40, 'success', { log }));
  assert.match(
    (await linesOf('gnt-instance reboot web1')).join('\n'),
    /^Waiting for job 40 for web1 \.\.\.\n\w{3} Jan 1\d \d\d:\d\d:00 2027 {2}- WARNING: careful$/,
  );
});
