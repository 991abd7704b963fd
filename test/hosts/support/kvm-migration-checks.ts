/**
 * Runs inside the emulated host of kvm-migration.test.ts. Two KVM drivers stand for two hosts, and pass one
 * guest back and forth.
 */
import assert from 'node:assert/strict';
import { chownSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { postcopy_capability } from '../../../src/config/hypervisors/common-parameters.ts';
import { sandboxedGuestfish } from '../../../src/drivers/backup-files/sandbox.ts';
import { tryAccelerator } from '../../../src/drivers/hypervisor/kvm/host/accel-probe.ts';
import { bootSector } from '../../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { createKvmDriver } from '../../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import { consoleOf, type Side } from '../../../src/drivers/hypervisor/kvm/testing/migration.ts';
import type { MigrationLimits } from '../../../src/drivers/hypervisor/types.ts';
import { requireProgram } from '../../../src/drivers/process/program-path.ts';
import { createLocalProcessKeeper } from '../../../src/drivers/process/testing/local-process-keeper.ts';
import { guestSpec } from '../../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';

const timeout_ms = 60_000;
const never = new AbortController().signal;
const nothing = (): void => undefined;
const guest = guestSpec({ hvparams: { sandbox: true, hyperv: true } });
const { name } = guest;

function createSide(): Side {
  const dir = mkdtempSync(join(tmpdir(), 'side-'));
  const keeper = createLocalProcessKeeper();
  const timeouts = { start_timeout_ms: timeout_ms, query_timeout_ms: timeout_ms };
  const driver = createKvmDriver({ run_dir: dir, keeper, network: new Map(), accel: 'kvm', ...timeouts });
  return { dir, keeper, driver };
}

function diskOn({ dir }: Side, first_sector: Buffer) {
  const path = join(dir, 'disk.img');
  writeFileSync(path, Buffer.concat([first_sector], 1 << 20), { mode: 0o600 });
  return { path, mode: 'rw', uuid: '11111111-2222-3333-4444-555555555555' } as const;
}

/** The guest checks its pages between two dots, and prints an X for each that has lost a write. */
async function checksItsMemory(side: Side): Promise<void> {
  const before = (await consoleOf(side, guest)).length;
  await waitFor('the guest to check its memory', timeout_ms, async () =>
    /\.X*\.X*\./.test((await consoleOf(side, guest)).slice(before)),
  );
  assert.doesNotMatch(await consoleOf(side, guest), /X/);
}

async function migrate(from: Side, to: Side, limits: MigrationLimits): Promise<void> {
  const postcopy = limits.capabilities.includes(postcopy_capability);
  const running = await from.driver.describe(name);
  await to.driver.checkPlatform(running.hvparams, await from.driver.platformOf(name));
  // Post-copy leaves the disk where it is, as on shared storage.
  const disks = postcopy ? running.disks : [{ ...running.disks[0], ...diskOn(to, Buffer.alloc(512)) }];
  const copy = { ...running, epoch: running.epoch + 1, disks };
  const earlier = (await consoleOf(to, guest)).length;
  assert.equal(await to.driver.migration.receive(copy, !postcopy, '127.0.0.1', 0, postcopy), null);
  const endpoint = await to.driver.migration.endpoint(name);
  const sent = await from.driver.migration.send(name, endpoint, limits, nothing, never);
  console.log(JSON.stringify(sent));
  assert.ok(sent.stood_ms < sent.total_ms, 'the guest was paused for the whole migration');
  assert.equal(sent.postcopy === true, postcopy);
  await to.driver.migration.arrive(name, timeout_ms, new Map());
  await to.driver.resume(name);
  if (postcopy) {
    await from.driver.postcopy.sendRest(name, () => to.driver.postcopy.listenAgain(name), nothing, never);
    assert.equal(await to.driver.postcopy.isWhole(name, timeout_ms), true);
  }
  await from.driver.stop(name, 0);
  await from.driver.cleanup(name);
  await checksItsMemory(to);
  assert.doesNotMatch((await consoleOf(to, guest)).slice(earlier), /BOOTED/);
}

async function guestfishChoices(use_kvm: boolean): Promise<readonly string[]> {
  return (await sandboxedGuestfish('/nowhere', use_kvm)).filter((word) => /^--.*groups|force_tcg/.test(word));
}

assert.deepEqual(await guestfishChoices(true), ['--clear-groups']);
// On a real host, udev gives the device a group of its own.
chownSync('/dev/kvm', 0, 104);
assert.deepEqual(await guestfishChoices(true), ['--groups=104']);
assert.deepEqual(await guestfishChoices(false), ['--clear-groups', 'LIBGUESTFS_BACKEND_SETTINGS=force_tcg']);
console.log('passed: options of guestfish');

const [a, b] = [createSide(), createSide()];
const qemu = await requireProgram('qemu-system-x86_64');
assert.equal(await tryAccelerator({ qemu, run_dir: a.dir, timeout_ms }, 'kvm'), '');
const [kvm, tcg] = (await a.driver.cpuSupport()) ?? [];
assert.deepEqual([kvm?.accel, kvm?.vendor, tcg?.accel], ['kvm', 'AuthenticAMD', 'tcg']);
console.log('passed: probes');

const disk = diskOn(a, bootSector('BOOTED\r\n', 'churn'));
await a.driver.start({ ...guest, disks: [disk] }, { paused: false });
await checksItsMemory(a);
const command_line = readFileSync(`/proc/${(await a.keeper.list())[0]?.pid}/cmdline`, 'latin1');
assert.ok(command_line.includes('-cpu\0host,hv-relaxed,'), command_line);
assert.equal((await a.driver.details())[0]?.cpu_type, 'host');
console.log('passed: start');

const narrower = { ...guest.hvparams, cpu_type: 'host,host-phys-bits-limit=39' };
await assert.rejects(
  b.driver.checkPlatform(narrower, await a.driver.platformOf(name)),
  /has 40 physical address bits and would have only 39 here/,
);
console.log('passed: address bits');

// At this speed, the guest rewrites its pages many times while they are sent.
const slow = { bandwidth_mib_s: 1, live: true };
await migrate(a, b, { ...slow, downtime_ms: 2_000, capabilities: [] });
assert.ok(readFileSync(disk.path).equals(readFileSync(join(b.dir, 'disk.img'))), 'the disks differ');
console.log('passed: pre-copy');

// QEMU 7.2 needs this in the sandbox.
writeFileSync('/proc/sys/vm/unprivileged_userfaultfd', '1');
await migrate(b, a, { ...slow, downtime_ms: 1, capabilities: [postcopy_capability] });
console.log('passed: post-copy');
process.exit(0);
