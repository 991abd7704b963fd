/**
 * Tests that a real keeper ends the programs that job steps run. test/cluster/step-program.test.ts covers an
 * agent that hangs meanwhile.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../drivers/process/run-command.ts';
import { bootTimeMs } from './boot-clock.ts';
import { isDead, KeeperHarness, until } from './testing/keeper-harness.ts';

test("a step's program needs a lease, and is killed when the lease, agent or keeper ends", async (t) => {
  const harness = await KeeperHarness.start();
  t.after(() => harness.close());
  let agent = await harness.agent();
  const options = { timeout_ms: 30_000, admit: (pid: number) => agent.client.adopt(pid) };
  const file = join(harness.dir, 'written');
  await assert.rejects(runCommand(['touch', file], options), /no lease yet/);
  assert.equal(existsSync(file), false);

  async function endsWith(act: () => void): Promise<void> {
    agent.client.setLease(bootTimeMs() + 120_000, 100, true);
    let child = 0;
    const onLine = (line: string) => {
      child = Number(line);
      act();
    };
    await assert.rejects(
      runCommand(['sh', '-c', 'sleep 60 & echo $!; wait'], { ...options, onLine }),
      /killed by SIGKILL/,
    );
    assert.ok(child > 0);
    await until('its child is gone', () => isDead(child));
  }
  await endsWith(() => agent.client.setLease(bootTimeMs(), 100, true));
  await endsWith(() => process.kill(agent.pid, 'SIGKILL'));
  agent = await harness.agent();
  assert.equal((await runCommand(['cat'], { ...options, input: 'well' })).stdout, 'well');
  await assert.rejects(agent.client.adopt(agent.pid), /expected the pid of a session leader/);
  await until('nothing is kept', async () => (await agent.client.list()).length === 0);
  await endsWith(() => harness.keeper.kill('SIGKILL'));
});
