import assert from 'node:assert/strict';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { buildDigest } from '../../../scripts/burnin-guest.ts';
import { passedDevices } from '../../../src/drivers/hypervisor/kvm/hardware/passed-devices.ts';
import { needsQemu } from '../../../src/drivers/testing/needs.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';
import { GuestFault, GuestSilent } from './client.ts';
import { least_disk_mib } from './image.ts';
import { build_digest, program_base64 } from './program.ts';
import { boot, mib, newDisk, overwrite, reach, scratchPath, timeout_ms } from './testing/machine.ts';

const skip = await needsQemu();
const junk = Buffer.from('junk');
const header_offset = mib / 2;
const damageAt =
  (offset: number) =>
  (error: unknown): boolean =>
    error instanceof GuestFault && error.message.includes(`damaged: the sector at offset ${offset} `);

const mac = (guest: number, nic: number): string => `aa:00:00:00:0${guest}:f${nic}`;
/**
 * Returns QEMU's arguments for one NIC per socket. Guest 1 listens on the sockets, and the other guests
 * connect to it.
 */
const nicArguments = (sockets: readonly string[], guest: number, bus: string): string[] =>
  sockets.flatMap((path, nic) => [
    '-netdev',
    `stream,id=n${nic},server=${guest === 1 ? 'on' : 'off'},addr.type=unix,addr.path=${path}`,
    '-device',
    `virtio-net-pci,netdev=n${nic},romfile=,mac=${mac(guest, nic)},bus=${bus},addr=${(31 - nic).toString(16)}`,
  ]);

test('the program was generated from the present source', () => {
  const digest = buildDigest(Buffer.from(program_base64, 'base64'));
  assert.equal(digest, build_digest, 'The program is out of date. Run: node scripts/burnin-guest.ts');
});

describe('the burn-in guest', { skip, concurrency: 3 }, () => {
  test('continues after a kill, and covers a disk that has grown', async (t) => {
    const disk = newDisk(t, 8);
    const first = await boot(t, disk);
    assert.deepEqual(await first.client.status(), {
      seed: 0,
      record: 0,
      boot_record: 0,
      mark: 0,
      disk_mib: 8,
    });
    await assert.rejects(first.client.check(), /not initialized/);
    assert.deepEqual(await first.client.initialize(0xfedcba98), { bytes: 7 * mib });
    await assert.rejects(first.client.initialize(1), /another seed/);
    await assert.rejects(first.client.ping(0, mac(2, 0), 60), /no virtio NIC/);
    await first.client.setMark(5);
    const reported = await reach(first, 3);
    await first.kill();
    await assert.rejects(first.client.status(), GuestSilent);

    truncateSync(disk, 12 * mib);
    const { client } = await boot(t, disk);
    assert.deepEqual(await client.initialize(0xfedcba98), { bytes: 7 * mib });
    const { boot_record, record, ...rest } = await client.status();
    assert.ok(boot_record >= reported && record >= boot_record);
    assert.deepEqual(rest, { seed: 0xfedcba98, mark: 0, disk_mib: 12 });
    await Promise.all([client.useGrowth(), client.useGrowth()]);
    assert.deepEqual(await client.check(), { bytes: 11 * mib });
    overwrite(disk, 12 * mib - junk.length, junk);
    await assert.rejects(client.check(), damageAt(12 * mib - 512));
  });

  test('the guest accepts a torn record in flight, but finds a lost write and other damage', async (t) => {
    // On a disk of the minimum size, the guest's records are in consecutive sectors.
    const disk = newDisk(t, least_disk_mib);
    const machine = await boot(t, disk);
    await machine.client.initialize(7);
    await machine.qmp.execute('stop');
    const early = readFileSync(disk);
    const last = early.readUInt32LE(header_offset + 4);
    await machine.qmp.execute('cont');
    await reach(machine, last + 3);
    await machine.kill();
    const late = readFileSync(disk);
    const checkWith = async (image: Buffer, offset: number, other: Buffer): Promise<void> => {
      const copy = scratchPath(t);
      writeFileSync(copy, image);
      overwrite(copy, offset, other.subarray(offset, offset + 512));
      await (await boot(t, copy)).client.check();
    };
    const in_flight = mib + last * 4096 + 1024;
    await checkWith(early, in_flight, late);
    await assert.rejects(checkWith(late, in_flight + 4096, early), damageAt(in_flight + 4096));
    await assert.rejects(checkWith(late, 1.75 * mib, Buffer.alloc(2 * mib)), damageAt(1.75 * mib));
    await assert.rejects(checkWith(late, header_offset, Buffer.alloc(mib, 1)), damageAt(header_offset));
  });

  test('the guest does not overwrite damage, and still reports it after a repair', async (t) => {
    const disk = newDisk(t, least_disk_mib);
    const machine = await boot(t, disk);
    await machine.client.initialize(7);
    await machine.qmp.execute('stop');
    const intact = readFileSync(disk);
    const ahead = intact.readUInt32LE(header_offset + 4) + 2;
    const offset = mib + ahead * 4096;
    overwrite(disk, offset, junk);
    await machine.qmp.execute('cont');
    await assert.rejects(reach(machine, ahead + 1), damageAt(offset));
    assert.deepEqual(readFileSync(disk).subarray(offset, offset + junk.length), junk);
    overwrite(disk, offset, intact.subarray(offset));
    await assert.rejects(machine.client.check(), damageAt(offset));
  });

  test('reports a flush that fails', async (t) => {
    const rules = scratchPath(t);
    writeFileSync(rules, '[inject-error]\nevent = "flush_to_disk"\niotype = "flush"\nerrno = "5"\n');
    const { client } = await boot(t, `blkdebug:${rules}:${newDisk(t, least_disk_mib)}`);
    await assert.rejects(client.initialize(7), /I\/O error when it flushed/);
  });

  test('finds damaged memory', async (t) => {
    const memory = scratchPath(t);
    const backend = `memory-backend-file,id=ram,size=48M,share=on,mem-path=${memory}`;
    const { client } = await boot(t, newDisk(t, least_disk_mib), [
      '-object',
      backend,
      '-machine',
      'memory-backend=ram',
    ]);
    await client.setMemoryLoad(true);
    await waitFor('the first page', timeout_ms, () => readFileSync(memory).readUInt32LE(8 * mib) !== 0);
    await client.setMemoryLoad(false);
    await client.checkMemory();
    overwrite(memory, 8 * mib + 100, junk);
    await assert.rejects(client.checkMemory(), /memory is damaged: the page at offset 8388608 /);
  });

  for (const machine_type of ['pc', 'q35'])
    test(`lists the passed devices on ${machine_type}, and does not take one for its disk`, async (t) => {
      const foreign = newDisk(t, 6);
      const before = readFileSync(foreign);
      const devices = ['pci', 'usb', 'usb'].map((kind, ordinal) => ({ kind, ordinal, functions: ['host'] }));
      const spec = { hvparams: { machine_version: machine_type }, disks: [], nics: [], devices };
      // Emulated devices take the places of the host's. They move to the first free slot, so that the
      // guest finds them before its own disk. The second USB controller stays empty.
      const options = passedDevices(spec)
        .filter((option) => option !== '-device' && !option.includes('usb-host'))
        .map((option) => option.replace(/addr=b$/, 'addr=2').replace('addr=16.', 'addr=1.'))
        .map((option) =>
          option.replace(/^vfio-pci.*?host,/, 'virtio-blk-pci,drive=foreign,disable-legacy=off,'),
        );
      const { client } = await boot(t, newDisk(t, 4), [
        ...['-machine', machine_type, '-boot', 'strict=on'],
        ...['-drive', `if=none,id=foreign,format=raw,file=${foreign}`],
        ...[...options, 'usb-tablet,bus=passed-xhci1.0'].flatMap((option) => ['-device', option]),
      ]);
      assert.deepEqual(await client.passedIds(), ['1af4:1001', '1b36:000d', '1b36:000d']);
      assert.equal(await client.countUsb(), 1);
      assert.equal((await client.status()).disk_mib, 4);
      await client.initialize(7);
      assert.ok(readFileSync(foreign).equals(before));
    });

  test('keeps its state and its network in a live migration, and obeys the power button', async (t) => {
    const sockets = [scratchPath(t), scratchPath(t)];
    const q35 = ['-machine', 'q35', '-device', 'pci-bridge,id=bridge,chassis_nr=255,shpc=on'];
    const peer = await boot(t, newDisk(t, least_disk_mib), [...q35, ...nicArguments(sockets, 1, 'bridge')]);
    const disk = newDisk(t, 4);
    const devices = [...nicArguments(sockets, 2, 'pci.0')];
    const source = await boot(t, disk, devices);
    await source.client.initialize(7);
    await source.client.setMark(9);
    await source.client.setMemoryLoad(true);
    assert.equal(await peer.client.ping(0, mac(2, 0), 60), true);
    assert.equal(await peer.client.ping(0, mac(2, 1), 60), false);

    const uri = `unix:${scratchPath(t)}`;
    const target = await boot(t, disk, [...devices, '-incoming', uri]);
    await source.qmp.execute('migrate', { uri });
    const { mark, record } = await target.client.status();
    assert.equal(mark, 9);
    await source.kill();
    await reach(target, record + 1);
    await target.client.checkMemory();
    await target.client.check();
    assert.equal(await peer.client.ping(1, mac(2, 1), 1514), true);
    assert.equal(await target.client.ping(0, mac(1, 0), 1001), true);

    for (const machine of [peer, target]) {
      await machine.qmp.execute('system_powerdown');
      await assert.rejects(reach(machine, Number.POSITIVE_INFINITY), /console was closed/);
    }
  });
});
