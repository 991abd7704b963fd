/**
 * Tests `migration_caps=auto-converge` with real QEMUs. It needs the busy record guest. An emulating QEMU
 * misses the repeated writes of the smaller guests in the driver's own tests, so those always converge.
 *
 * See docs/reference/kvm.md, "Live migration".
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { withMonitor } from '../../src/drivers/hypervisor/kvm/guest-monitor.ts';
import { query } from '../../src/drivers/hypervisor/kvm/migration/migration-info.ts';
import { consoleOf, setUp, ticks } from '../../src/drivers/hypervisor/kvm/testing/migration.ts';
import { findProgram } from '../../src/drivers/process/program-path.ts';
import { waitFor } from '../../src/drivers/testing/wait-for.ts';
import { busy_mib, recordGuest } from './record-guest.ts';

const skip = (await findProgram('qemu-system-x86_64')) === null && 'needs qemu-system-x86_64';

test('auto-converge: a guest that writes faster than it is sent is slowed down', { skip }, async (t) => {
  const { source, target, guest } = await setUp(t);
  const { name } = guest;
  await source.driver.stop(name, 0);
  await source.driver.cleanup(name);
  await writeFile(guest.disks[0]!.path, recordGuest(true), { flag: 'r+' });
  await source.driver.start({ ...guest, epoch: 2, memory_mib: 2 * busy_mib }, { paused: false });
  await waitFor('a record', 20_000, async () => (await consoleOf(source, guest)).includes('A 0'));
  await target.driver.migration.receive(
    { ...(await source.driver.describe(name)), epoch: 3 },
    false,
    '127.0.0.1',
    0,
  );
  const door = await target.driver.migration.endpoint(name);
  const limits = { bandwidth_mib_s: 24, downtime_ms: 1, live: true, capabilities: ['auto-converge'] };
  const isSlowed = async () =>
    'cpu-throttle-percentage' in (await withMonitor(guestFiles(source.dir, name), 10_000, query));
  const end = new AbortController();
  await Promise.all([
    assert.rejects(
      source.driver.migration.send(name, door, limits, () => undefined, end.signal),
      /migration was canceled/,
    ),
    waitFor('the guest to be slowed down', 30_000, isSlowed).finally(() => end.abort()),
  ]);
  assert.equal(await source.driver.migration.abort(name), 'running');
  await ticks(source, guest);
});
