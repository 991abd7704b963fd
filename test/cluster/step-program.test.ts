/**
 * Tests that the keeper kills an OS script that installs on a shared disk if the agent that started it hangs.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import { signalProcess } from '../../cli/lab/proc.ts';
import { runCommand } from '../../src/drivers/process/run-command.ts';
import { withHookedLab } from './jobs-support.ts';
import { findAgent, leaderOf, othersThan, submitAndWait, waitUntil } from './support.ts';

/**
 * Creates an OS definition whose create script starts a child in a separate session. The child holds a lock
 * for as long as it lives.
 */
function makeDefinition(dir: string): string {
  const own = join(dir, 'os', 'endless');
  mkdirSync(own, { recursive: true });
  const create = `setsid flock ${dir}/lock sh -c 'touch ${dir}/begun; sleep 300' & wait`;
  for (const [name, text] of Object.entries({ create, import: '', export: '', rename: '' }))
    writeFileSync(join(own, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  writeFileSync(join(own, 'ganeti_api_version'), '10\n');
  return join(dir, 'os');
}

test('an agent stands still while it installs: its keeper ends the script and its children when the lease is over', {
  timeout: 180_000,
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skb-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const lab = await withHookedLab(t, { lease: 'scaled' }, { SKEIN_OS_PATH: makeDefinition(dir) });
  const leader = await leaderOf(lab);
  const [node = ''] = othersThan(lab, leader);
  const lives = async () =>
    (
      await runCommand(['flock', '-n', join(dir, 'lock'), 'true'], {
        timeout_ms: 10_000,
        allow_failure: true,
      })
    ).code !== 0;
  const job = submitAndWait(lab, leader, {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: 'web',
    mode: 'create',
    disk_template: 'sharedfile',
    disks: [{ size: 4 }],
    nics: [],
    os_type: 'endless',
    beparams: { maxmem: 64, minmem: 64 },
    pnode: node,
    start: false,
  });
  await waitUntil(() => existsSync(join(dir, 'begun')), 'the script to begin');
  assert.equal(await lives(), true);
  // Remove the definition, because the next agent might start in time to repeat the step.
  rmSync(join(dir, 'os'), { recursive: true });
  const agent = findAgent(lab, node);
  assert.ok(agent);
  signalProcess(agent, 'SIGSTOP');

  await waitUntil(async () => !(await lives()), 'the child of the script to be gone');
  signalProcess(agent, 'SIGCONT');
  assert.equal((await job).status, 'error');
  assert.match(
    readFileSync(logFile(lab.node(node)), 'utf8'),
    /"lease ran out".*"killed":\["step\//,
    'by the fence, not with its agent',
  );
});
