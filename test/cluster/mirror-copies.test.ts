/**
 * Tests the two replicas of a mirrored disk in normal operation, with real guests and hosts: comparing them,
 * growing them, and a stop and start that needs no resync.
 */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, readSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { withMonitor } from '../../src/drivers/hypervisor/kvm/guest-monitor.ts';
import { connectGate, type Fields } from '../../src/drivers/mirror/gate-client.ts';
import { faultyQemu } from '../../src/drivers/testing/faulty-qemu.ts';
import { imageNames } from './image-names.ts';
import { cli, cliOk, type Lab, leaderOf, othersThan, rowOf, suiteLab, waitUntil } from './support.ts';
import { countOnConsole, runInGuest, runsOnce } from './support-guest.ts';
import { addMirrored, imagesOf, inSync, instance, processOf } from './support-mirror.ts';

describe('the replicas of a mirrored disk', { timeout: 600_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  let lab: Lab;
  let leader: string;
  let home: string;
  let second: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [home = '', second = ''] = othersThan(lab, leader);
    await addMirrored(lab, leader, home, second);
  });

  async function shutDown(): Promise<Buffer> {
    await cliOk(lab, leader, ['instance', 'shutdown', '--timeout', '20', instance], { timeout_ms: 120_000 });
    const [one, other] = [imagesOf(lab, home), imagesOf(lab, second)];
    assert.equal(one.length, 1);
    assert.ok(one[0]!.equals(other[0]!), 'both copies have the same bytes');
    return one[0]!;
  }

  test('the replicas are identical after a shutdown, and a restart needs no full copy', async (t) => {
    await inSync(lab, leader);
    /**
     * Returns the bytes that the secondary's NBD export has written and read since its start, or null if
     * there is no export yet.
     */
    const written = (): {
      readonly pid: number;
      readonly bytes: number;
      readonly read_bytes: number;
    } | null => {
      try {
        const { pid } = processOf(lab, second, 'qemu-storage-daemon', '--export');
        const [, read, wrote] = /^rchar: (\d+)\nwchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))!;
        return { pid, bytes: Number(wrote), read_bytes: Number(read) };
      } catch {
        return null;
      }
    };
    const image = await shutDown();
    let used_bytes = 0;
    for (let at = 0; at < image.length; at += 4096)
      if (image.subarray(at, at + 4096).some((byte) => byte !== 0)) used_bytes += 4096;
    const goes_on = async (what: string, before: ReturnType<typeof written>, compared = false) => {
      await inSync(lab, leader);
      await countOnConsole(lab, leader, instance);
      const now = written();
      assert.ok(now, 'the second copy is written');
      const copied = now.bytes - (before?.pid === now.pid ? before.bytes : 0);
      t.diagnostic(`${what}: ${copied} bytes were written to the second copy, the disk has ${used_bytes}`);
      assert.ok(copied < used_bytes / 2, `${what}: ${copied} of ${used_bytes} bytes were copied`);
      const read = now.read_bytes - (before?.pid === now.pid ? before.read_bytes : 0);
      assert.equal(read > used_bytes / 2, compared, `${what}: ${read} bytes were read`);
    };
    const before = written();
    await cliOk(lab, leader, ['instance', 'startup', instance]);
    await goes_on('started again', before);
    await cliOk(lab, leader, ['instance', 'failover', '-f', instance], { timeout_ms: 120_000 });
    [home, second] = [second, home];
    await goes_on('started on the other host', null);
    const before_reboot = written();
    await cliOk(lab, leader, ['instance', 'reboot', '--shutdown-timeout', '0', instance]);
    await goes_on('rebooted by force', before_reboot);

    const [{ pid }, before_kill] = [await runsOnce(lab, leader, instance), written()];
    process.kill(pid, 'SIGKILL');
    await waitUntil(async () => (await runsOnce(lab, leader, instance)).pid !== pid, 'another guest');
    await goes_on('killed, and compared by checksums', before_kill, true);
    const gate = await connectGate(join(lab.node(home).run_dir, 'mirror', 'gate.sock'), 20_000);
    t.after(() => gate.close());
    await waitUntil(
      async () => ((await gate.ask('status')).disks as readonly Fields[]).every(({ compares }) => !compares),
      'writes are compared no more',
    );
  });

  test('verify-disks finds a differing byte at its offset, and replace-disks repairs it', async () => {
    const verify = () => cli(lab, leader, ['instance', 'verify-disks', instance], { timeout_ms: 180_000 });
    await inSync(lab, leader);
    const well = await verify();
    assert.equal(well.code, 0, well.stderr);
    assert.match(well.stdout + well.stderr, /disk 0: the replicas are identical \(67108864 bytes compared\)/);
    const dir = join(lab.node(second).disk_dir!, instance);
    const image = openSync(join(dir, imageNames(dir)[0]!), 'r+');
    const at = 60 << 20;
    const byte = Buffer.alloc(1);
    readSync(image, byte, 0, 1, at + 77);
    byte[0]! ^= 1;
    writeSync(image, byte, 0, 1, at + 77);
    closeSync(image);
    const wrong = await verify();
    assert.notEqual(wrong.code, 0);
    assert.match(wrong.stderr, new RegExp(`disk 0: 4096 bytes differ, at offset ${at} \\(4096 bytes\\)`));
    // A restart would normally resync, and overwrite the replica that may be the good one.
    const { pid } = await runsOnce(lab, leader, instance);
    process.kill(pid, 'SIGKILL');
    await waitUntil(async () => (await runsOnce(lab, leader, instance)).pid !== pid, 'another guest');
    await countOnConsole(lab, leader, instance);
    assert.match(
      await cliOk(lab, leader, ['instance', 'why', instance]),
      /may be the only good one and is kept/,
    );
    assert.equal(imagesOf(lab, second)[0]![at + 77], byte[0]);
    await cliOk(lab, leader, ['instance', 'replace-disks', '-s', instance]);
    await inSync(lab, leader);
    assert.equal((await verify()).code, 0);
  });

  test('both replicas grow when the disk of a running guest is grown', async () => {
    const { pid } = await runsOnce(lab, leader, instance);
    await cliOk(lab, leader, ['instance', 'grow-disk', instance, '0', '16m']);
    const files = guestFiles(join(lab.node(home).run_dir, 'kvm'), instance);
    await waitUntil(async () => {
      const nodes = (await withMonitor(files, 5_000, (client) =>
        client.execute('query-named-block-nodes', {}, 5_000),
      )) as { 'node-name': string; image: { 'virtual-size': number } }[];
      const disk = nodes.find((node) => /^disk\d+$/.test(node['node-name']));
      return disk?.image['virtual-size'] === 80 << 20;
    }, 'the guest has the larger disk');
    await inSync(lab, leader);
    for (const node of [home, second])
      assert.deepEqual(
        imagesOf(lab, node).map(({ length }) => length),
        [80 << 20],
        node,
      );
    await countOnConsole(lab, leader, instance);
    assert.equal((await runsOnce(lab, leader, instance)).pid, pid);
  });

  test('a hotplugged disk is mirrored to both hosts, also after a migration', async () => {
    const { pid } = await runsOnce(lab, leader, instance);
    const modify = (...argv: readonly string[]) =>
      cli(lab, leader, ['instance', 'modify', ...argv, instance], { timeout_ms: 120_000 });
    const added = await modify('--disk', 'add:size=16m');
    assert.equal(added.code, 0, added.stderr);
    // Linux creates the device file of a new disk before the disk can be opened.
    const write = (word: string) =>
      runInGuest(
        lab,
        leader,
        instance,
        `until dd if=/dev/vdb of=/dev/null count=1; do sleep 0.2; done; echo ${word} > /dev/vdb; sync`,
      );
    /** Returns the first five bytes of the new disk's replica on each host. */
    const begins = (): readonly string[] =>
      [home, second].flatMap((node) =>
        imagesOf(lab, node).flatMap((image) =>
          image.length === 16 << 20 ? [image.toString('latin1', 0, 5)] : [],
        ),
      );
    await write('first');
    await inSync(lab, leader);
    assert.deepEqual(begins(), ['first', 'first']);
    assert.equal((await runsOnce(lab, leader, instance)).pid, pid);
    assert.match((await modify('--disk', '1:remove')).stderr, /cannot be hot-unplugged/);

    await cliOk(lab, leader, ['instance', 'migrate', '-f', instance], { timeout_ms: 240_000 });
    await write('again');
    assert.deepEqual(begins(), ['again', 'again']);
  });

  test('a guest whose primary replica fails moves to its secondary, and keeps its writes', async () => {
    const bad = String((await rowOf(lab, leader, 'instance', instance)).pnode);
    const good = bad === home ? second : home;
    const sector = 120_000;
    const errors = [{ event: 'write_aio', iotype: 'write', errno: 5, sector }];
    const qemu = await faultyQemu(lab.node(bad).dir, errors);
    await cliOk(lab, leader, ['instance', 'shutdown', '--timeout', '20', instance], { timeout_ms: 120_000 });
    await cliOk(lab, leader, ['instance', 'startup', '-H', `kvm_path=${qemu},sandbox=false`, instance]);
    await inSync(lab, leader);
    const write = (at: number) => `echo promised | dd of=/dev/vda seek=${at} conv=fsync`;
    await runInGuest(lab, leader, instance, write(sector - 8));
    // Overwrite that data in the replica that is about to fail, so that only the other replica has it.
    const dir = join(lab.node(bad).disk_dir!, instance);
    const at = (sector - 8) * 512;
    const path = imageNames(dir)
      .map((name) => join(dir, name))
      .find((one) => statSync(one).size > at)!;
    const image = openSync(path, 'r+');
    writeSync(image, 'all gone', at);
    closeSync(image);
    await runInGuest(lab, leader, instance, `( (sleep 1; ${write(sector)}) & )`);
    await waitUntil(
      async () => (await rowOf(lab, leader, 'instance', instance)).pnode === good,
      'a failover',
    );
    await inSync(lab, leader);
    assert.equal((await runsOnce(lab, leader, instance)).node, good);
    for (const node of [good, bad])
      assert.equal(
        imagesOf(lab, node)
          .find(({ length }) => length > at)
          ?.toString('latin1', at, at + 8),
        'promised',
        node,
      );
  });
});
