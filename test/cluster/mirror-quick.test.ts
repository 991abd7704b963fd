/**
 * Tests that the replicas of a guest that writes constantly get back in sync without comparing its whole
 * disks.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { before, describe, type TestContext, test } from 'node:test';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { queryStatus, withMonitor } from '../../src/drivers/hypervisor/kvm/guest-monitor.ts';
import { port_writes, typeInMonitor } from '../../src/drivers/hypervisor/kvm/testing/guest-faults.ts';
import { connectApi } from '../../src/node/services/api/api-client.ts';
import { bootSector } from '../walk/guest.ts';
import { powerOffInside } from './power-off-inside.ts';
import { cliOk, killAgent, rowOf, suiteLab, waitUntil } from './support.ts';
import { imagesOf, inSync, instance, processOf } from './support-mirror.ts';

const size_mib = 128;
const timeout_ms = 30_000;

describe('replicas return to sync without a full comparison', () => {
  const lab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let home = 'n2';
  const run = (line: string) => cliOk(lab(), 'n1', line.replace('VM', instance).split(' '));
  const row = () => rowOf(lab(), 'n1', 'instance', instance);
  const files = () => guestFiles(join(lab().node(home).run_dir, 'kvm'), instance);
  const pid = () => processOf(lab(), home, `guest=${instance}`).pid;
  const query = <T>(command: string) =>
    withMonitor(files(), timeout_ms, (client) => client.execute(command, undefined, timeout_ms)) as Promise<
      readonly T[]
    >;
  const sizes = async () =>
    (await query<{ inserted?: { image: { 'virtual-size': number } } }>('query-block')).flatMap(
      ({ inserted }) => (inserted ? inserted.image['virtual-size'] / 2 ** 20 : []),
    );
  const hasCompared = async () =>
    (await query<{ len: number }>('query-block-jobs')).some(({ len }) => len >= size_mib * 2 ** 20);

  async function writes(): Promise<void> {
    const count = async () =>
      (await query<{ stats: { wr_operations: number } }>('query-blockstats')).reduce(
        (sum, { stats }) => sum + stats.wr_operations,
        0,
      );
    const earlier = await count();
    await waitUntil(async () => (await count()) > earlier, 'a write of the guest');
  }

  async function skipsComparison(t: TestContext, change: () => Promise<unknown>): Promise<void> {
    const begun_ms = performance.now();
    await change();
    await inSync(lab(), 'n1');
    t.diagnostic(`protected after ${Math.round(performance.now() - begun_ms)} ms`);
    assert.equal(await hasCompared(), false);
    await writes();
  }

  async function stopAndCompare(): Promise<void> {
    await run('instance shutdown --timeout 0 VM');
    assert.ok(Buffer.concat(imagesOf(lab(), 'n2')).equals(Buffer.concat(imagesOf(lab(), 'n3'))));
  }

  async function untilRestarted(end: () => Promise<unknown>): Promise<void> {
    const starts = async () => (await run('job list')).match(/success.*INSTANCE_STARTUP/g)?.length ?? 0;
    const earlier = await starts();
    await end();
    await waitUntil(async () => (await starts()) > earlier, 'the restart');
  }

  before(async () => {
    const image = join(lab().dir, 'image');
    writeFileSync(image, bootSector(16));
    await run(
      `instance add -t mirror -n n2:n3 -s ${size_mib}m -O os-image=${image} --no-nics -B memory=16m -H reboot_behavior=exit VM`,
    );
    await inSync(lab(), 'n1');
    await writes();
  });

  test('no comparison follows a grow-disk or a hotplug while the guest runs', async (t) => {
    const first = pid();
    for (const amount of ['1m', '7m'])
      await skipsComparison(t, () => run(`instance grow-disk VM 0 ${amount}`));
    await skipsComparison(t, () => run(`instance modify --disk add:size=${size_mib}m VM`));
    assert.deepEqual([pid(), await sizes()], [first, [size_mib + 8, size_mib]]);
    await stopAndCompare();
  });

  test('no comparison follows a grow-disk of the stopped instance', async (t) => {
    await run('instance grow-disk VM 0 1m');
    assert.equal((await row()).mirror, 'in sync');
    await skipsComparison(t, () => run('instance startup VM'));
  });

  test('no comparison follows a power-off after a migration, or a reboot that ends QEMU', async (t) => {
    await run('instance migrate -f VM');
    home = 'n3';
    await inSync(lab(), 'n1');
    await writes();
    await skipsComparison(t, () => untilRestarted(() => powerOffInside(lab(), home, instance)));
    await skipsComparison(t, () => untilRestarted(() => query('system_reset')));
  });

  test('with user_shutdown, the guest stays down each time, and starts without a comparison', async (t) => {
    await run('cluster modify --user-shutdown yes -H kvm:user_shutdown=true');
    for (let round = 0; round < 2; round += 1) {
      await powerOffInside(lab(), home, instance);
      await waitUntil(async () => (await row()).status === 'USER_down', 'the instance to stay down');
      await skipsComparison(t, () => run('instance startup VM'));
    }
  });

  test('a guest that panics while the agent is down restarts without a comparison', async (t) => {
    await skipsComparison(t, () =>
      untilRestarted(async () => {
        await killAgent(lab(), home);
        await typeInMonitor(files().reset_qmp, port_writes.panic);
      }),
    );
    assert.match(await run('instance why VM'), /its kernel panicked/);
  });

  test('the replicas end up identical if the agent dies between two mirror jobs', async (t) => {
    const first = pid();
    const api = await connectApi(lab().node(home).socket);
    const agent = await api.call('status', {}, { timeout_ms }).finally(() => api.close());
    const events = connect(files().reset_qmp);
    t.after(() => events.destroy());
    events.write('{"execute":"qmp_capabilities"}\n');
    events.on('data', (chunk) => {
      if (!String(chunk).includes('"aborting"')) return;
      process.kill(agent.pid, 'SIGKILL');
      events.destroy();
    });
    await run('instance grow-disk --no-wait-for-sync VM 0 1m');
    await waitUntil(() => events.destroyed, 'the end of the old job');
    await inSync(lab(), 'n1');
    t.diagnostic(`the agent died ${(await hasCompared()) ? 'before' : 'after'} the new job began`);
    await writes();
    const status = await withMonitor(files(), timeout_ms, (client) => queryStatus(client, timeout_ms));
    assert.deepEqual([pid(), status, await sizes()], [first, 'running', [size_mib + 10, size_mib]]);
    await stopAndCompare();
  });
});
