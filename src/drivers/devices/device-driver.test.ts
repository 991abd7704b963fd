/** A directory stands in for sysfs here. test/hosts/passthrough has the real kernel. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { createDeviceDriver } from './device-driver.ts';

const no_storage = { volume_groups: [], block_devices: [] };
const [gpu, audio] = ['0000:41:00.0', '0000:41:00.1'];

function fakeHost(t) {
  const root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'skein-sysfs-')));
  t.after(() => fs.rmSync(root, { recursive: true }));
  const at = (path) => {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  const write = (path, text = '') => fs.writeFileSync(at(path), text);
  const link = (path, to) => {
    fs.mkdirSync(join(root, to), { recursive: true });
    fs.symlinkSync(join(root, to), at(path));
  };
  function pci(address, code, group) {
    link(`sys/bus/pci/devices/${address}`, `sys/devices/${address}`);
    const files = { class: `0x${code}`, vendor: '0x10de', device: '0x27b8', config: Buffer.alloc(64, 1) };
    for (const [name, text] of Object.entries(files)) write(`sys/devices/${address}/${name}`, text);
    link(`sys/devices/${address}/iommu_group`, `sys/kernel/iommu_groups/${group}`);
    write(`sys/kernel/iommu_groups/${group}/devices/${address}`);
  }
  function child(device_class, name, files = {}) {
    link(`sys/class/${device_class}/${name}`, `sys/devices/${gpu}/${device_class}/${name}`);
    for (const [file, text] of Object.entries(files))
      write(`sys/class/${device_class}/${name}/${file}`, text);
  }
  write('sys/class/iommu/dmar0');
  write('proc/interrupts', ' 9: 0 IR-IO-APIC 9-fasteoi acpi');
  pci(gpu, '030200', 7);
  const driver = createDeviceDriver(root, 500);
  const device = async () => (await driver.list([gpu]))[0];
  return { at, write, pci, child, driver, device };
}

test('a card includes the other functions in its IOMMU group, but not the bridge above it', async (t) => {
  const host = fakeHost(t);
  host.pci(audio, '040300', 7);
  host.pci('0000:40:01.0', '060400', 7);
  const { functions, problem, file, is_unique } = await host.device();
  assert.deepEqual(
    [functions.map(({ address }) => address), problem, is_unique],
    [[gpu, audio], undefined, false],
  );
  assert.match(file, /dev\/vfio\/7$/);
});

for (const [when, change, expected] of [
  [
    'its group has a device in another slot',
    (host) => host.pci('0000:42:00.0', '020000', 7),
    /shares its IOMMU group with 0000:42:00.0; move/,
  ],
  [
    'its group has a part of the chipset',
    (host) => host.pci(audio, '0c0500', 7),
    /0000:41:00.1 in its IOMMU group is part of the chipset/,
  ],
  [
    'it has virtual functions',
    (host) => host.write(`sys/devices/${gpu}/sriov_numvfs`, '2'),
    /virtual functions/,
  ],
  [
    'the host has no IOMMU',
    (host) => fs.rmSync(host.at('sys/class/iommu/dmar0')),
    /no active IOMMU; turn on VT-d/,
  ],
  [
    'interrupts are not remapped',
    (host) => host.write('proc/interrupts', ' 9: 0 IO-APIC'),
    /no interrupt remapping/,
  ],
])
  test(`a device cannot be passed through if ${when}`, async (t) => {
    const host = fakeHost(t);
    change(host);
    assert.match((await host.device()).problem, expected);
  });

const keyboard = { 'capabilities/key': '402000000 fffffffffffffffe' };

for (const [what, change, expected] of [
  ['its watchdog', (host) => host.child('watchdog', 'watchdog0'), /watchdog/],
  ['its first display', (host) => host.write(`sys/devices/${gpu}/boot_vga`, '1'), /console/],
  ['the display of its console', (host) => host.child('graphics', 'fb0'), /console/],
  ['its only keyboard', (host) => host.child('input', 'input3', keyboard), /only keyboard/],
  ['an interface that is up', (host) => host.child('net', 'eth2', { flags: '0x1003' }), /eth2 is up/],
  [
    'a port of a bond that is down',
    (host) => host.child('net', 'eth2', { upper_bond0: '' }),
    /uplink of bond0/,
  ],
  [
    'a disk with a partition in a RAID',
    (host) => {
      host.child('block', 'sdb', { 'sdb1/size': '8' });
      host.child('block', 'sdb1', { 'holders/md0': '' });
    },
    /sdb1 in md0/,
  ],
  [
    'a disk behind a path of NVMe multipath',
    (host) => {
      host.child('block', 'nvme0c1n1');
      host.write('sys/class/block/nvme0n1/holders/dm-3');
    },
    /nvme0n1 in dm-3/,
  ],
  [
    'a disk in fstab that is not mounted',
    (host) => {
      host.child('block', 'sdb');
      host.write('dev/sdb');
      host.write('etc/fstab', '/dev/sdb /srv/pool ext4 nofail 0 2\n');
    },
    /sdb is in \/etc\/fstab/,
  ],
])
  test(`a host keeps ${what}`, async (t) => {
    const host = fakeHost(t);
    assert.equal(await host.driver.whyNeeded(await host.device(), no_storage), null);
    change(host);
    assert.match(await host.driver.whyNeeded(await host.device(), no_storage), expected);
  });

test('a host gives away an unused disk, unless it is the disk of a stopped instance', async (t) => {
  const host = fakeHost(t);
  host.child('block', 'sdb');
  host.write('dev/sdb');
  assert.equal(await host.driver.whyNeeded(await host.device(), no_storage), null);
  const storage = { ...no_storage, block_devices: ['/dev/sdb'] };
  assert.match(await host.driver.whyNeeded(await host.device(), storage), /disk of an instance/);
});

test('a reset fails if it hangs, or if the device does not answer afterwards', async (t) => {
  const host = fakeHost(t);
  const device = await host.device();
  await createDeviceDriver(host.at('.')).reset(device);
  host.write(`sys/devices/${gpu}/config`, Buffer.alloc(64, 0xff));
  await assert.rejects(createDeviceDriver(host.at('.')).reset(device), /does not answer/);
  execFileSync('mkfifo', [host.at(`sys/devices/${gpu}/reset`)]);
  await assert.rejects(host.driver.reset(device), /did not finish within/);
});
