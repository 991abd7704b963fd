import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { guestSpec, nicSpec } from '../../testing/guest-spec.ts';
import { needsQemu } from '../../testing/needs.ts';
import type { GuestSpec } from '../types.ts';
import { dryStart } from './dry-start.ts';
import { createQemuChoice } from './host/qemu-choice.ts';

const skip = await needsQemu();
const disks = [{ path: '/not/here/yet', mode: 'rw', uuid: 'disk', shared: true }] as const;
const nics = [nicSpec({ mode: 'bridged', link: 'nosuch' })];
const check = (hvparams: GuestSpec['hvparams']) =>
  dryStart(createQemuChoice(tmpdir(), 'tcg'), guestSpec({ hvparams, disks, nics })).then(
    ({ unchecked }) => unchecked,
  );

describe('a dry start', { skip }, () => {
  test('needs neither disks nor bridges', async () => {
    assert.deepEqual(await check({}), []);
    assert.deepEqual(await check({ spice_bind: '127.0.0.1', soundhw: 'hda', usb_devices: 'host:99.9' }), []);
  });

  test("fails with QEMU's own message", async () => {
    await assert.rejects(check({ kvm_extra: '-device nosuch' }), /'nosuch' is not a valid device/);
    await assert.rejects(check({ machine_version: 'pc-0.10' }), /unsupported machine type/);
    await assert.rejects(check({ cpu_type: 'nosuch' }), /CPU model 'nosuch'/);
  });

  test('leaves the files and sockets of the running guest alone', async (t) => {
    const dir = await mkdtemp(join(tmpdir(), 'dry-start-'));
    t.after(() => rm(dir, { recursive: true }));
    const used = join(dir, 'used');
    await writeFile(used, 'in use');
    const kvm_extra = [
      `-chardev socket,id=c,path=${used},server=on -device isa-serial,chardev=c -serial file:${used}`,
      `-monitor unix:${used},server -pidfile ${dir}/pid -drive file=${used},if=virtio`,
      '-netdev tap,id=n,ifname=used -device e1000,netdev=n -smbios "type=1,product=A B"',
    ].join(' ');
    assert.deepEqual(await check({ kvm_extra }), []);
    assert.deepEqual([await readdir(dir), await readFile(used, 'utf8')], [['used'], 'in use']);
    assert.match(
      String(await check({ kvm_extra: '-device vfio-pci,host=ff:1f.7' })),
      /kvm_extra was not checked/,
    );
  });
});
