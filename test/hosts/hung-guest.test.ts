/** A real QEMU whose storage or main loop hangs. The clock of the watch runs fast, to reach its limits. */

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { HangWatch } from '../../src/drivers/hypervisor/kvm/hung-storage/hang-watch.ts';
import { createKvmDriver } from '../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import { connectQmp } from '../../src/drivers/hypervisor/kvm/qmp.ts';
import { StatsMonitor } from '../../src/drivers/hypervisor/kvm/resources/block-stats.ts';
import { createLocalProcessKeeper } from '../../src/drivers/process/testing/local-process-keeper.ts';
import { guestSpec } from '../../src/drivers/testing/guest-spec.ts';
import { needsQemu } from '../../src/drivers/testing/needs.ts';
import { waitUntil } from '../cluster/support.ts';
import { recordGuest } from '../long/record-guest.ts';

const skip = await needsQemu();

/** Returns a function that lets ten seconds pass for the watch. */
function fastClock(t: TestContext): () => void {
  let now_ms = performance.now();
  t.mock.method(performance, 'now', () => now_ms);
  return () => {
    now_ms += 10_000;
  };
}

/** QEMU reaches the disk over a socket, as it reaches Ceph. */
async function startGuest(t: TestContext, devices: readonly string[]) {
  const dir = mkdtempSync(join(tmpdir(), 'skein-hang-'));
  const run = (line: string) => {
    const [program = '', ...args] = line.split(' ');
    const child = spawn(program, args, { cwd: dir, stdio: ['ignore', 'pipe', 'inherit'] });
    t.after(() => child.kill('SIGKILL'));
    return child;
  };
  writeFileSync(join(dir, 'disk'), Buffer.concat([recordGuest()], 4 << 20));
  const server = run(`qemu-nbd -f raw -k ${dir}/nbd disk`);
  await waitUntil(() => existsSync(join(dir, 'nbd')), 'the storage');
  const qemu = run(
    [
      'qemu-system-x86_64 -nodefaults -display none -m 16 -name vm,debug-threads=on -serial stdio',
      '-drive if=none,id=d,format=raw,file=nbd:unix:nbd',
      ...['main', 'stats'].map((name) => `-qmp unix:${name},server=on,wait=off`),
      ...devices.map((device, at) => `-device ${device},id=device${at}`),
    ].join(' '),
  );
  t.after(() => rmSync(dir, { recursive: true }));
  let lines = 0;
  qemu.stdout.on('data', (text) => {
    lines += String(text).split('\n').length - 1;
  });
  async function writes(): Promise<void> {
    const wanted = lines + 2;
    await waitUntil(() => lines >= wanted, 'a write', 60_000, 10);
  }
  await writes();
  const monitor = new StatsMonitor(join(dir, 'stats'));
  const main = await connectQmp(join(dir, 'main'), { timeout_ms: 20_000 });
  const watch = new HangWatch({
    keeper: createLocalProcessKeeper(),
    statsOf: () => monitor,
    disconnect: async () => undefined,
    onWarning: assert.fail,
  });
  const kept = { name: 'guest/vm', tag: '', pid: qemu.pid!, protected: false, frozen: false };
  const guest = guestSpec({ disks: [{ path: 'rbd:pool/image', mode: 'rw', uuid: 'disk' }] });
  const advance = fastClock(t);
  function look(frozen = false): string {
    advance();
    return watch.observe({ ...kept, frozen }, guest).storage_hang ?? 'works';
  }
  async function becomes(wanted: string): Promise<void> {
    for (let looks = 0; look() !== wanted; looks += 1) {
      assert.ok(looks < 200, `the guest was never reported as ${wanted}`);
      await sleep(50);
    }
  }
  async function keepsWorking(between: () => Promise<unknown>): Promise<void> {
    for (let looks = 0; looks < 16; looks += 1) {
      assert.equal(look(), 'works');
      await between();
    }
  }
  return { server, main, writes, look, becomes, keepsWorking };
}

for (const devices of [['virtio-blk-pci,drive=d'], ['virtio-scsi-pci', 'scsi-hd,drive=d']])
  test(`a request that hangs inside QEMU is seen with ${devices[0]}`, { skip }, async (t) => {
    const { server, writes, look, becomes, keepsWorking } = await startGuest(t, devices);
    await keepsWorking(writes);
    server.kill('SIGSTOP');
    await becomes('stalled');
    await becomes('hung');
    assert.deepEqual([look(true), look()], ['works', 'hung'], 'a freeze does not restart the count');
    server.kill('SIGCONT');
    await becomes('works');
  });

test('a QEMU that waits for the requests of an IDE disk counts as hung', { skip }, async (t) => {
  const { server, main, becomes } = await startGuest(t, ['ide-hd,drive=d']);
  server.kill('SIGSTOP');
  main.execute('stop').catch(() => undefined);
  await becomes('hung');
});

test('a guest with a silent monitor is ended only if it has stopped working', { skip }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-hang-'));
  const keeper = createLocalProcessKeeper();
  t.after(() => keeper.close().then(() => rmSync(dir, { recursive: true })));
  const driver = createKvmDriver({
    run_dir: dir,
    keeper,
    network: new Map(),
    accel: 'tcg',
    query_timeout_ms: 100,
  });
  writeFileSync(join(dir, 'disk'), Buffer.concat([recordGuest()], 4 << 20));
  const guest = guestSpec({ disks: [{ path: join(dir, 'disk'), mode: 'rw', uuid: randomUUID() }] });
  await driver.start(guest, { paused: false });
  const main = await connectQmp(guestFiles(dir, guest.name).qmp, { timeout_ms: 20_000 });
  const advance = fastClock(t);
  async function haltLater(): Promise<string | undefined> {
    await sleep(50);
    advance();
    return (await driver.list())[0]?.halt;
  }
  // Neither a guest that runs, nor one that the user of the monitor has paused, is deadlocked.
  for (const command of ['stop', 'cont']) {
    await main.execute(command);
    for (let looks = 0; looks < 20; looks += 1) assert.notEqual(await haltLater(), 'deadlock');
    assert.equal(await haltLater(), 'no-answer');
  }
  // QEMU holds its global lock while it waits for a reader of the pipe.
  execFileSync('mkfifo', [join(dir, 'pipe')]);
  main.execute('pmemsave', { val: 0, size: 1, filename: join(dir, 'pipe') }).catch(() => undefined);
  await waitUntil(async () => (await haltLater()) === 'deadlock', 'the deadlock', 30_000);
  await driver.endHalt(guest.name, () => false);
  assert.equal(await haltLater(), 'deadlock');
  await driver.endHalt(guest.name, () => true);
  assert.deepEqual(await driver.list(), []);
});
