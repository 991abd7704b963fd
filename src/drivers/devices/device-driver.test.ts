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
  return { at, write, link, pci, child, driver, device };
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
    (host) => host.link(`sys/devices/${gpu}/virtfn0`, 'sys/devices/0000:41:10.0'),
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

test('a storage controller is identified by its SAS address or its Fibre Channel port', async (t) => {
  const host = fakeHost(t);
  host.write(`sys/devices/${gpu}/host4/scsi_host/host4/host_sas_address`, '0x500605b0');
  assert.equal((await host.device()).serial, '0x500605b0');
  host.write(`sys/devices/${gpu}/host4/fc_host/host4/port_name`, '0x21000024');
  assert.equal((await host.device()).serial, '0x21000024');
});

test('the path of a device names its bridges, but no bus number that another card can shift', async (t) => {
  const host = fakeHost(t);
  const directory = 'sys/devices/pci0000:00/0000:00:1c.4/0000:03:00.0';
  host.link('sys/bus/pci/devices/0000:03:00.0', directory);
  host.write(`${directory}/class`, '0x010601');
  assert.equal((await host.driver.list(['0000:03:00.0']))[0].path, '00/1c.4/00.0');
});

test('the driver reports whether the host or Skein has bound a device to vfio-pci', async (t) => {
  const host = fakeHost(t);
  const driver = `sys/devices/${gpu}/driver`;
  for (const file of [`sys/devices/${gpu}/driver_override`, 'sys/bus/pci/drivers_probe']) host.write(file);
  host.write('sys/bus/pci/drivers/vfio-pci/unbind');
  const unbound = await host.device();
  host.link(driver, 'sys/bus/pci/drivers/vfio-pci');
  assert.equal((await host.device()).is_bound_by_host, true);
  fs.rmSync(host.at(driver));
  // No kernel answers the probe here, so the link appears only afterwards.
  await assert.rejects(host.driver.bind(unbound), /has not accepted/);
  host.link(driver, 'sys/bus/pci/drivers/vfio-pci');
  assert.equal((await host.device()).is_bound_by_host, undefined);
});

test('a device whose driver hangs is left out, and the others are still listed', async (t) => {
  const host = fakeHost(t);
  host.pci('0000:42:00.0', '030200', 8);
  const serial = host.at(`sys/devices/${gpu}/nvme/nvme0/serial`);
  execFileSync('mkfifo', [serial]);
  const listed = await host.driver.list([gpu, '0000:42:00.0']);
  fs.writeFileSync(serial, '');
  assert.deepEqual(
    listed.map(({ address }) => address),
    ['0000:42:00.0'],
  );
});
