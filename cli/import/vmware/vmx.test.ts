import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomFrom } from '../../../src/placement/model/random.ts';
import { untidyForms } from '../../../src/text/testing/variants.ts';
import { ImportError } from '../types.ts';
import { decodeSettings, Settings } from './settings.ts';
import { vmxText } from './testing/files.ts';
import { translateVmx } from './vmx.ts';

type Values = Record<string, string | number>;

const groups = new Map([
  ['DMZ', 20],
  ['Trunk', 4_095],
]);
const read = (bytes: Buffer) => translateVmx(new Settings(decodeSettings(bytes, 'a'), 'a'), 'a', groups);
const device = (name: string, values: Values = {}): Values =>
  Object.fromEntries(
    Object.entries({ present: 'TRUE', ...values }).map(([key, value]) => [`${name}.${key}`, value]),
  );
const sample = {
  displayName: 'Büro %2f 1',
  annotation: '|22a|22 # b|0A|C3|A4|7C22',
  'uuid.bios': '00 11 22 33 44 55 66 77-88 99 aa bb cc dd ee ff',
  ...device('scsi0'),
  ...device('scsi0:0', { fileName: 'my disk.vmdk' }),
  ...device('ethernet0', { networkName: 'DMZ', address: '0:50:56:A:0:1' }),
};
const machineWith = (values: Values) => read(Buffer.from(vmxText({ ...sample, ...values }))).machine;

test('a guest with Secure Boot and a vTPM is translated, with defaults for the rest', () => {
  const secure = {
    firmware: 'efi',
    'uefi.secureBoot.enabled': 'TRUE',
    'encryption.data': 'x',
    ...device('vtpm'),
  };
  assert.deepEqual(machineWith(secure), {
    name: 'Büro / 1',
    description: '"a" # b\nä|22',
    vcpus: 1,
    topology: { sockets: 1, cores: 1, threads: 1 },
    memory_mib: 128,
    firmware: 'efi',
    secure_boot: true,
    tpm: true,
    is_windows: false,
    has_local_time: false,
    disks: [{ bus: 'buslogic', file: null, size_bytes: null }],
    nics: [{ model: 'pcnet', network: 'DMZ', vlan: 20, mac: '00:50:56:0a:00:01' }],
    smbios_uuid: '33221100-5544-7766-8899-aabbccddeeff',
    left_out: [],
  });
});

test('the UUID has the byte order in which the guest read it', () => {
  assert.match(machineWith({ 'virtualHW.version': 11 }).smbios_uuid!, /^00112233-4455-6677/);
  assert.match(machineWith({ 'acpi.smbiosVersion2.7': 'FALSE' }).smbios_uuid!, /^00112233/);
  assert.match(machineWith({ 'virtualHW.version': 11, guestOS: 'windows9-64' }).smbios_uuid!, /^33221100/);
});

test('NICs are in PCI order, and losses are named without secrets', () => {
  const { nics, left_out } = machineWith({
    'ethernet0.pciSlotNumber': 160,
    ...device('ethernet1', { pciSlotNumber: 192, networkName: 'Trunk' }),
    ...device('ethernet2', { pciSlotNumber: 1_184, networkName: 'DMZ', 'dvs.portgroupId': 'dvportgroup-7' }),
    ...device('ide1:0', { deviceType: 'cdrom-image' }),
    ...device('sata0:0', { fileName: 'b.vmdk' }),
    ...device('serial0'),
    'guestinfo.userdata': 'secret',
  });
  assert.deepEqual(
    nics.map(({ network, vlan }) => vlan ?? network),
    [20, 'dvportgroup-7', 'Trunk'],
  );
  assert.deepEqual(left_out, [
    'CD-ROM drives (ide1:0)',
    'detached disks (sata0:0)',
    'the VLANs of port groups, which are unknown (ethernet2)',
    'the trunk of all VLANs (ethernet1)',
    'other devices (serial0)',
    'guestinfo data, from which the guest may expect its settings',
  ]);
});

test('a disk that was added on another kind of controller does not become the boot disk', () => {
  const { boot_disk, left_out } = machineWith(device('ide0:0', { fileName: 'my disk_1.vmdk' }));
  assert.equal(boot_disk, 1);
  assert.match(left_out.join(), /scsi0:0 is taken as the boot disk/);
});

test('what cannot be imported is refused with its cause', () => {
  for (const [values, cause] of [
    [device('pciPassthru0'), /pcipassthru0 is a passed-through/],
    [device('nvdimm0:0'), /persistent memory/],
    [{ 'scsi0:0.sharing': 'multi-writer' }, /scsi0:0 is shared/],
    [{ 'scsi0.sharedBus': 'physical' }, /scsi0:0 is shared/],
    [{ 'scsi0:0.deviceType': 'rawDisk' }, /raw device mapping/],
    [{ 'scsi0:0.redo': 'a.REDO' }, /redo log/],
    [{ 'scsi0:0.present': 'TRU' }, /TRUE or FALSE/],
    [{ 'SCSI0:0.filename': 'other.vmdk' }, /set twice/],
    [{ guestOS: 'arm-ubuntu-64' }, /ARM/],
    [{ numvcpus: 3, 'cpuid.coresPerSocket': 2 }, /divisor/],
  ] as const)
    assert.throws(() => machineWith(values), cause);
  assert.throws(() => read(Buffer.from('encryption.data = "x"')), /is encrypted/);
});

test('all saved forms and declared encodings give the same guest', () => {
  const text = `#!/usr/bin/vmware\n.encoding = "windows-1252"\n${vmxText(sample)}`;
  for (const bytes of [...Object.values(untidyForms(text)), Buffer.from(text, 'latin1')])
    assert.deepEqual(read(bytes).machine, machineWith({}));
  const japanese = vmxText({ '.encoding': 'Shift_JIS', displayName: '\x83\x7c22' });
  assert.equal(read(Buffer.from(japanese, 'latin1')).machine.name, 'ポ22');
});

test('generated configurations translate to what was generated', () => {
  const random = randomFrom(74);
  const below = (limit: number): number => Math.floor(random() * limit);
  const buses = Object.entries({
    'ide0:1': 'ide',
    'scsi0:2': 'mptsas1068',
    'scsi0:10': 'mptsas1068',
    'sata0:0': 'sata',
    'nvme0:0': 'nvme',
  });
  for (let round = 0; round < 300; round += 1) {
    const topology = { sockets: 1 + below(4), cores: 1 + below(8), threads: 1 };
    const disks = buses
      .filter(() => below(2))
      .map(([name, bus]) => ({ device: name, bus, file_name: `d ${below(999)}.vmdk` }));
    const macs = Array.from({ length: below(12) }, () => `00:50:56:00:00:${10 + below(90)}`);
    const boot = below(disks.length);
    const address = (mac: string): Values =>
      below(2)
        ? { addressType: 'static', address: mac, generatedAddress: 'old' }
        : { addressType: below(2) ? 'vpx' : 'generated', address: 'old', generatedAddress: mac };
    const values = Object.assign(
      {
        numvcpus: topology.sockets * topology.cores,
        'cpuid.coresPerSocket': topology.cores,
        'bios.hddOrder': disks[boot]?.device ?? '',
      },
      device('scsi0', { virtualDev: 'lsisas1068' }),
      device('sata0'),
      device('nvme0'),
      ...disks.map((disk) => device(disk.device, { fileName: disk.file_name })),
      ...macs.map((mac, index) => device(`ethernet${index}`, address(mac))),
    );
    const lines = vmxText(values)
      .replace(/^\S+/gm, (key) => (below(2) ? key.toUpperCase() : key))
      .split('\n');
    const { machine, disks: found } = read(Buffer.from(lines.sort(() => random() - 0.5).join('\n')));
    assert.deepEqual(
      [found, machine.topology, machine.nics.map(({ mac }) => mac), machine.boot_disk ?? 0],
      [disks, topology, macs, boot],
    );
  }
});

test('a mutated configuration gives a valid machine or an ImportError', () => {
  const random = randomFrom(75);
  for (let round = 0; round < 2_000; round += 1) {
    const bytes = Buffer.from(vmxText({ ...sample, numvcpus: 4, 'cpuid.coresPerSocket': 2 }));
    bytes[Math.floor(random() * bytes.length)] = random() * 160;
    try {
      const { memory_mib, vcpus, topology } = read(bytes).machine;
      assert(memory_mib > 0 && Math.floor(topology!.sockets) * topology!.cores === vcpus);
    } catch (error) {
      assert(error instanceof ImportError, `round ${round}: ${error}`);
    }
  }
});

test('long lines are refused in linear time', () => {
  const before = process.cpuUsage();
  for (const filler of ' a#=|')
    assert.throws(() => read(Buffer.from(`a = b${filler.repeat(500_000)}"\rx\n`)), ImportError);
  assert(process.cpuUsage(before).user < 3_000_000);
});
