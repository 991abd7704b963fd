/** Debian's qemu-ga in a real Linux guest that ignores the power button: addresses, freeze and shutdown. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { GuestAgent } from '../../src/drivers/hypervisor/kvm/guest-agent/guest-agent.ts';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { withHookedLab } from '../cluster/jobs-support.ts';
import { cliOk, killAgent, patience_ms, rowOf, sleep, waitUntil } from '../cluster/support.ts';
import { consoleLog, runsOnce } from '../cluster/support-guest.ts';
import { buildAgentGuest, guest_address } from './support/agent-guest.ts';

const skip = process.getuid?.() !== 0 && 'needs root for the lab';
/** The guest writes five times a second unless it is frozen. */
const watch_ms = 2_000;

test('the guest agent', { skip }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'guest-agent-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const boot = buildAgentGuest(dir);
  const lab = await withHookedLab(t, { nodes: 2, hypervisor: 'kvm', lease: 'default' });
  const run = (...argv: string[]) => cliOk(lab, 'n1', argv, { timeout_ms: 2 * patience_ms });
  const output = (node: string) => consoleLog(lab, node, 'web');
  const writes = (node = 'n2') => output(node).match(/WROTE/g)?.length ?? 0;
  async function writesAgain(node = 'n2'): Promise<void> {
    const before = writes(node);
    await waitUntil(() => writes(node) > before + 1, 'the guest to write').catch((error: Error) =>
      assert.fail(`${error.message}\n${output(node).slice(-2000)}`),
    );
  }
  async function assertNoWrites(): Promise<void> {
    // A write that was finished before the freeze may not have been printed yet.
    const before = writes();
    await sleep(watch_ms);
    assert.ok(writes() <= before + 1, 'the frozen guest wrote');
  }
  const listed = () => run('instance', 'list', '--no-headers', '-o', 'name,guest_addresses');
  const addressListed = () =>
    waitUntil(async () => (await listed()).includes(guest_address), 'the address', patience_ms, 1_000);
  /**
   * Returns the driver's freezer for the guest's files on the node, so that the test can freeze the guest
   * without a job.
   */
  async function freezer() {
    const { pid } = await runsOnce(lab, 'n1', 'web');
    return new GuestAgent(guestFiles(join(lab.node('n2').run_dir, 'kvm'), 'web'), pid, assert.fail).freezer;
  }

  const params = `kvm:${boot},kernel_args=quiet,use_guest_agent=true`;
  await run(
    'instance',
    'add',
    '-t',
    'sharedfile',
    '-s',
    '16m',
    '--no-install',
    '-B',
    'memory=160m',
    '-H',
    params,
    '--net',
    '0:mode=user',
    '-n',
    'n2',
    'web',
  );
  const [disk = ''] = (await rowOf(lab, 'n1', 'instance', 'web'))['disk.paths'] as string[];
  execFileSync('mke2fs', ['-q', '-t', 'ext4', disk]);
  await run('instance', 'start', 'web');
  await writesAgain();

  await t.test('another node lists its address, and can filter by it', async () => {
    await addressListed();
    // QEMU's user network also gives it an IPv6 address.
    assert.match(await listed(), /^web +192\.0\.2\.9(,fec0:\S+)?\n$/);
    assert.match(await run('instance', 'info', 'web'), /Guest addresses:? +192\.0\.2\.9\b/);
    const filter = `"${guest_address}" in guest_addresses`;
    assert.equal(await run('instance', 'list', '--no-headers', '-o', 'name', '-F', filter), 'web\n');
  });

  await t.test('writes block while it is frozen, and go on after the thaw', async () => {
    const result = await (await freezer()).whileFrozen(patience_ms, assertNoWrites);
    assert.deepEqual(result, { value: undefined, frozen: true });
    await writesAgain();
  });

  await t.test("Skein's agent thaws it after being killed during a freeze", async () => {
    const result = await (await freezer()).whileFrozen(5 * patience_ms, async (frozen) => {
      await assertNoWrites();
      await killAgent(lab, 'n2');
      await writesAgain();
      return frozen;
    });
    assert.deepEqual(result, { value: true, frozen: false, reason: 'the guest ended the freeze early' });
  });

  await t.test('it shuts down cleanly after a migration', async () => {
    await runsOnce(lab, 'n1', 'web');
    await run('instance', 'migrate', '-f', '-n', 'n1', 'web');
    await addressListed();
    const begun_ms = Date.now();
    await run('instance', 'stop', '--timeout', '30', 'web');
    t.diagnostic(`the stop through the agent took ${Date.now() - begun_ms} ms`);
    assert.match(output('n1'), /UNMOUNTED/);
    assert.doesNotMatch(await listed(), /192/);
  });

  await t.test(
    'a guest that has the channel but no agent gets the power button, and does not migrate if it may be frozen',
    async () => {
      const unmounts = () => output('n1').match(/UNMOUNTED/g)?.length ?? 0;
      const before = unmounts();
      await run('instance', 'start', '-H', 'kernel_args=quiet button', 'web');
      await writesAgain('n1');
      assert.doesNotMatch(await listed(), /192/);

      // This is what a freeze leaves behind if the guest's agent dies before the thaw.
      const { pid } = await runsOnce(lab, 'n1', 'web');
      writeFileSync(join(lab.node('n1').run_dir, 'kvm/web/frozen'), String(pid));
      await killAgent(lab, 'n1');
      await waitUntil(
        async () => (await rowOf(lab, 'n1', 'instance', 'web'))['status'] === 'running',
        'the agent',
      );
      await assert.rejects(run('instance', 'migrate', '-f', '-n', 'n2', 'web'), /may be frozen/);

      const begun_ms = Date.now();
      await run('instance', 'stop', '--timeout', '30', 'web');
      t.diagnostic(`the stop through ACPI took ${Date.now() - begun_ms} ms`);
      assert.equal(unmounts(), before + 1);
    },
  );
});
