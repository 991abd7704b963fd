/**
 * Each write that QEMU acknowledges as durable is synced, on this machine's QEMU and on QEMU 10. That version
 * skips the sync of the first FUA write after a flush, unless Skein keeps the flag away from it.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { type TestContext, test } from 'node:test';
import { tpmFiles } from '../../src/drivers/hypervisor/kvm/firmware/tpm-files.ts';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { withMonitor } from '../../src/drivers/hypervisor/kvm/guest-monitor.ts';
import { createKvmDriver } from '../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import type { GuestDisk, GuestSpec } from '../../src/drivers/hypervisor/types.ts';
import type { GateClient } from '../../src/drivers/mirror/gate-client.ts';
import { exportFor } from '../../src/drivers/mirror/replica-exports.ts';
import { NbdConnection } from '../../src/drivers/nbd/nbd-connection.ts';
import { requireProgram } from '../../src/drivers/process/program-path.ts';
import { createLocalProcessKeeper } from '../../src/drivers/process/testing/local-process-keeper.ts';
import { guestSpec } from '../../src/drivers/testing/guest-spec.ts';
import { FakeExport } from '../../src/gate/testing/fake-export.ts';
import { programDirectory, useQemu10 } from '../hosts/qemu10.ts';
import { checkConcurrentWrites } from './concurrent-writes.ts';
import { mountVolatileDisk, no_volatile_disk } from './volatile-disk.ts';

const size_bytes = 1 << 20;
const block_bytes = 4096;
const timeout_ms = 60_000;
const own_path = process.env.PATH;
const no_qemu10 = useQemu10();
const versions = [
  { title: "this machine's QEMU", path: own_path, skip: no_volatile_disk },
  { title: 'QEMU 10', path: process.env.PATH, skip: no_volatile_disk || no_qemu10 },
];
const no_firmware =
  !['/usr/share/OVMF', '/usr/bin/swtpm'].every(existsSync) && 'needs the packages ovmf and swtpm';

async function setUp(t: TestContext, path: string | undefined) {
  process.env.PATH = path;
  const dir = mkdtempSync(join(tmpdir(), 'fua-'));
  const volatile = await mountVolatileDisk(join(dir, 'disks'));
  const keepers = [createLocalProcessKeeper(), createLocalProcessKeeper()] as const;
  t.after(async () => {
    for (const keeper of keepers) await keeper.close();
    await volatile.unmount();
    rmSync(dir, { recursive: true });
  });
  const hosts = keepers.map((keeper, at) => {
    const run_dir = join(dir, `host${at}`);
    const driver = createKvmDriver({ run_dir, keeper, network: new Map(), accel: 'tcg' });
    return { driver, files: guestFiles(run_dir, guestSpec().name) };
  });
  let count = 0;
  const newDisk = (more: Partial<GuestDisk> = {}, bytes = Buffer.alloc(size_bytes)): GuestDisk => {
    count += 1;
    const image = join(dir, 'disks', `disk${count}`);
    writeFileSync(image, bytes, { flush: true });
    return { path: image, mode: 'rw', uuid: `${count}1111111-2222-3333-4444-555555555555`, ...more };
  };
  const stable = (disk: GuestDisk): Buffer =>
    readFileSync(join(volatile.stable_dir, relative(join(dir, 'disks'), disk.path)));

  /**
   * Asserts that each write is durable. QEMU's bug affects the first write, and the first write after a
   * flush.
   */
  async function assertSyncs(disk: GuestDisk, write: (byte: number) => Promise<unknown>): Promise<void> {
    for (const byte of [0x51, 0, 0x52]) {
      await write(byte);
      const block = stable(disk).subarray(block_bytes, 2 * block_bytes);
      assert.ok(block.equals(Buffer.alloc(block_bytes, byte)), `the write of ${byte} was not synced`);
    }
  }

  /** Sends a flush and then a write through a device of the guest. */
  const writerOf = (host: number, node: string, flags: string) => (byte: number) =>
    withMonitor(hosts[host]!.files, timeout_ms, async (client) => {
      const devices = (await client.execute('query-block', undefined, timeout_ms)) as {
        qdev: string;
        inserted?: { 'node-name': string };
      }[];
      const { qdev } = devices.find(({ inserted }) => inserted?.['node-name'].startsWith(node))!;
      for (const request of ['flush', `write ${flags} ${byte === 0 ? '-z' : `-P ${byte}`} 4k 4k`]) {
        const command = { 'command-line': `qemu-io -d ${qdev} "${request}"` };
        await client.execute('human-monitor-command', command, timeout_ms);
      }
    });
  return { dir, keeper: keepers[0], hosts, newDisk, stable, assertSyncs, writerOf };
}

for (const { title, path, skip } of versions) {
  test(`${title}: the export of a replica syncs each write`, { skip }, async (t) => {
    const { dir, keeper, newDisk, assertSyncs } = await setUp(t, path);
    const disk = newDisk();
    const on_host = { ...newDisk(), path: join(dir, 'sparse') };
    writeFileSync(on_host.path, Buffer.alloc(size_bytes, 1));
    mkdirSync(join(dir, 'run'));
    const options = {
      run_dir: join(dir, 'run'),
      log_dir: dir,
      keeper,
      uniqueName: () => crypto.randomUUID(),
    };
    const new_gate = { ask: async () => ({ disks: [] }) } as unknown as GateClient;
    const exported = async ({ uuid, path }: GuestDisk): Promise<NbdConnection> => {
      const spec = { cluster: 'c', instance: 'i', disk: uuid, epoch: 1, replica: 'r', size_bytes, path };
      const { socket } = await exportFor(options, new_gate, spec, false);
      const connection = await NbdConnection.open({ socket, name: uuid });
      t.after(() => connection.close());
      return connection;
    };
    // QEMU's mirror job sends neither FUA nor a flush.
    const replica = await exported(disk);
    await assertSyncs(disk, (byte) =>
      byte === 0
        ? replica.writeZeroes({ offset: block_bytes, length: block_bytes })
        : replica.write(Buffer.alloc(block_bytes, byte), block_bytes),
    );
    await (await exported(on_host)).writeZeroes({ offset: 0, length: size_bytes });
    assert.equal(statSync(on_host.path).blocks, 0, 'zeros take no space');
  });

  test(`${title}: both replicas sync concurrent durable writes`, { skip }, (t) => {
    process.env.PATH = path;
    return checkConcurrentWrites(t);
  });

  test(`${title}: a guest's disks sync FUA writes, also after a hotplug`, { skip }, async (t) => {
    const { hosts, newDisk, assertSyncs, writerOf } = await setUp(t, path);
    const { driver } = hosts[0]!;
    const disks = [newDisk(), newDisk()];
    const guest = guestSpec({ disks: disks.slice(0, 1) });
    await driver.start(guest, { paused: true });
    await assertSyncs(disks[0]!, writerOf(0, 'disk12', '-f'));
    await driver.hotplug.plug(guest.name, { disks, nics: [] });
    await assertSyncs(disks[1]!, writerOf(0, 'disk13', '-f'));
    assert.deepEqual(await driver.skippingSyncs(), []);
  });

  test(`${title}: a migrated disk is synced, and so is writethrough on both hosts`, { skip }, async (t) => {
    const { hosts, newDisk, stable, assertSyncs, writerOf } = await setUp(t, path);
    const [source, target] = hosts.map(({ driver }) => driver);
    const [disk, copy] = [newDisk({}, Buffer.alloc(size_bytes, 7)), newDisk()];
    const guest = guestSpec({ disks: [disk], hvparams: { disk_cache: 'writethrough' } });
    await source!.start(guest, { paused: false });
    await assertSyncs(disk, writerOf(0, 'disk', ''));
    const described = await source!.describe(guest.name);
    const arriving: GuestSpec = {
      ...described,
      epoch: 2,
      disks: [{ ...described.disks[0]!, path: copy.path }],
    };
    await target!.migration.receive(arriving, true, '127.0.0.1', 0);
    const endpoint = await target!.migration.endpoint(guest.name);
    const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: true, capabilities: [] };
    await source!.migration.send(guest.name, endpoint, limits, () => undefined, t.signal);
    assert.ok(stable(copy).equals(stable(disk)), 'the copy is not on stable storage');
    await target!.migration.arrive(guest.name, timeout_ms, new Map());
    await target!.resume(guest.name);
    await assertSyncs(copy, writerOf(1, 'disk', ''));
  });

  test(`${title}: UEFI variables and TPM state are synced`, { skip: skip || no_firmware }, async (t) => {
    const { hosts, newDisk, assertSyncs, writerOf } = await setUp(t, path);
    const { driver, files } = hosts[0]!;
    const [variables, tpm] = [newDisk({ role: 'uefi' }), newDisk({ role: 'tpm' })];
    const hvparams = { uefi: true, tpm: true };
    await driver.start(guestSpec({ disks: [variables, tpm], memory_mib: 128, hvparams }), { paused: true });
    await assertSyncs(variables, writerOf(0, 'disk-uefi', ''));
    await assertSyncs(tpm, async (byte) => {
      const connection = await NbdConnection.open({ socket: tpmFiles(files.directory).disk, name: '' });
      await connection.write(Buffer.alloc(block_bytes, byte), block_bytes, { durable: true });
      connection.close();
    });
  });
}

test('a start syncs what a killed guest has left in the cache of its primary replica', {
  skip: no_volatile_disk,
}, async (t) => {
  const { dir, hosts, newDisk, stable } = await setUp(t, own_path);
  const socket = join(dir, 'gate');
  const disk = newDisk({ mirror: { socket, size_bytes, epoch: 1 } });
  const gate = await FakeExport.start(socket, size_bytes, disk.uuid);
  t.after(() => gate.close());
  writeFileSync(disk.path, Buffer.alloc(block_bytes, 7), { flag: 'r+' });
  assert.equal(stable(disk)[0], 0);
  await hosts[0].driver.start(guestSpec({ disks: [disk] }), { paused: true });
  assert.equal(stable(disk)[0], 7);
});

test('a QEMU 10 without the quorum driver still starts guests, and those at risk are named', {
  skip: versions[1]!.skip,
}, async (t) => {
  const { hosts, newDisk } = await setUp(t, versions[1]!.path);
  const { driver } = hosts[0]!;
  const kvm_path = join(programDirectory(t), 'qemu');
  const refusal = `case "$*" in *quorum*) echo "Driver 'quorum' is not whitelisted" >&2; exit 1 ;; esac`;
  const script = `#!/bin/sh\n${refusal}\nexec '${await requireProgram('qemu-system-x86_64')}' "$@"\n`;
  writeFileSync(kvm_path, script, { mode: 0o755 });
  for (const disk_cache of ['writethrough', 'writeback']) {
    const guest = guestSpec({ name: disk_cache, disks: [newDisk()], hvparams: { kvm_path, disk_cache } });
    await driver.start(guest, { paused: true });
  }
  assert.deepEqual(await driver.skippingSyncs(), ['writethrough']);
});
