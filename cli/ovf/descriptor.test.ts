import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readDescriptor } from './descriptor.ts';
import { hypervisorParams, instanceName, replacedDevices } from './machine-settings.ts';
import { diskItem, envelope, item, memory, system } from './testing/packages.ts';
import { writeDescriptor } from './write-descriptor.ts';

const alone = (...hardware: string[]) => envelope([], [], system('vm', ...hardware));
const withFile = (href: string) =>
  envelope(
    [`o:id="f" o:href="${href}"`],
    ['o:diskId="d" o:fileRef="f"'],
    system('vm', memory(64), diskItem('d')),
  );

test('an exported instance keeps its description, and is still known as Windows', () => {
  const config = { name: 'pc', nics: [], beparams: { vcpus: 1, maxmem: 64 }, description: 'R&D <1>\nZürich' };
  const read = (hyperv) => readDescriptor(writeDescriptor({ ...config, hvparams: { hyperv } }, [], true))[0];
  assert.deepEqual(
    [read('True').description, read('True').is_windows, read('False').is_windows],
    [config.description, true, false],
  );
});

test('each machine gets its own disks, in the order of its items', () => {
  const disks = [1, 2, 3].map(
    (n) => `o:diskId="d${n}" o:capacity="${n}" o:capacityAllocationUnits="byte*2^30"`,
  );
  const both =
    system('a', memory(64), diskItem('d3'), diskItem('d1')) + system('b', memory(128), diskItem('d2'));
  const machines = readDescriptor(
    envelope([], disks, `<VirtualSystemCollection>${both}</VirtualSystemCollection>`),
  );
  assert.deepEqual(
    machines.map(({ name, memory_mib, disks }) => [
      name,
      memory_mib,
      disks.map((disk) => disk.size_bytes! / 2 ** 30),
    ]),
    [
      ['a', 64, [3, 1]],
      ['b', 128, [2]],
    ],
  );
});

test('a deployment option replaces the fields that it names', () => {
  const options =
    '<DeploymentOptionSection><Configuration o:id="big"/><Configuration o:id="small" o:default="true"/></DeploymentOptionSection>';
  const big = item(4, { InstanceID: 'memory', VirtualQuantity: 4096 }, 'o:configuration="huge big"');
  const most = item(4, { InstanceID: 'memory', VirtualQuantity: 9999 }, 'o:bound="max"');
  const text = envelope([], [], options + system('vm', most, memory(512), big));
  assert.deepEqual(
    [undefined, 'big'].map((option) => readDescriptor(text, option)[0]!.memory_mib),
    [512, 4096],
  );
  assert.throws(() => readDescriptor(text, 'tiny'), /no deployment option "tiny"; it has big, small/);
});

test("oVirt's sections, CPU topology and firmware are understood", () => {
  const cpu = item(3, { InstanceId: 1, num_of_sockets: 2, cpu_per_socket: 3 });
  const content = `<Content xsi:type="ovf:VirtualSystem_Type"><Name>Büro Server #1</Name><BiosType>2</BiosType>
    <Section xsi:type="ovf:VirtualHardwareSection_Type">${cpu}${memory(64)}</Section></Content>`;
  const [machine] = readDescriptor(envelope([], [], content));
  assert.deepEqual(
    [instanceName(machine!), machine!.vcpus, hypervisorParams(machine!)['uefi']],
    ['buro-server-1', 6, true],
  );
});

test('Windows gets devices that it has drivers for', () => {
  const nic = item(10, { InstanceID: 3, ResourceSubType: 'VmxNet3' });
  const linux = alone(memory(64), nic);
  const windows = linux.replace(
    '<VirtualHardware',
    '<OperatingSystemSection vmw:osType="windows9_64Guest"/>$&',
  );
  const devices = (text: string) => hypervisorParams(readDescriptor(text)[0]!);
  assert.deepEqual([devices(linux)['nic_type'], devices(linux)['disk_type']], [undefined, undefined]);
  assert.deepEqual([devices(windows)['nic_type'], devices(windows)['disk_type']], ['e1000', 'ide']);
});

test('a descriptor that is dangerous or wrong is refused with the reason', () => {
  const refused = (text: string, message: RegExp) => assert.throws(() => readDescriptor(text), message);
  refused(alone(memory(64)).replace('<Envelope', '<!DOCTYPE a [<!ENTITY e "x">]>$&'), /has a DOCTYPE/);
  for (const href of ['../disk', '/etc/disk', 'a/../../disk', 'http://example.org/disk', 'file:disk'])
    refused(withFile(href), /which is outside the package/);
  assert.equal(readDescriptor(withFile('./disks/one.vmdk'))[0]!.disks[0]!.file!.href, 'disks/one.vmdk');
  refused(alone(memory(64)).slice(0, -30), /not well-formed XML/);
  refused('<html/>', /not an OVF descriptor/);
  refused(alone(), /the memory size is missing/);
  refused(alone(memory(-1)), /the memory size is "-1"/);
  refused(alone(memory(64), diskItem('d')), /does not describe the disk "ovf:\/disk\/d"/);
});

test('each drive of the chosen size gets a disk, and a disk that no size uses is kept', () => {
  const disks = [1, 2, 3].map((n) => `o:diskId="d${n}" o:capacity="${n}"`);
  const options =
    '<DeploymentOptionSection><Configuration o:id="s"/><Configuration o:id="l"/></DeploymentOptionSection>';
  const drives = [
    diskItem('d1'),
    item(17, { InstanceID: 5, HostResource: 'ovf:/disk/d1' }),
    item(17, { InstanceID: 6, HostResource: 'ovf:/disk/d2' }, 'o:configuration="l"'),
    item(17, { InstanceID: 7, VirtualQuantity: 2, AllocationUnits: 'byte*10*10' }),
  ];
  const text = envelope([], disks, options + system('vm', memory(64), ...drives));
  const sizes = (option: string) => readDescriptor(text, option)[0]!.disks.map((disk) => disk.size_bytes);
  assert.deepEqual(sizes('s'), [1, 1, 200, 3]);
  assert.deepEqual(sizes('l'), [1, 1, 2, 200, 3]);
});

const efi = '<vmw:Config vmw:key="firmware" vmw:value="efi"/>';

test('Secure Boot and a TPM are imported, and other hardware is named', () => {
  const secure = '<vmw:Config vmw:key="bootOptions.efiSecureBootEnabled" vmw:value="true"/>';
  const devices = item(1, { ResourceSubType: 'vmware.vtpm' }) + item(35, { ElementName: 'Sound' });
  const machine = readDescriptor(alone(memory(64), efi, secure, devices))[0]!;
  const { secure_boot, tpm } = hypervisorParams(machine);
  assert.deepEqual([secure_boot, tpm, machine.left_out], [true, true, ['other devices (Sound)']]);
  assert.equal(readDescriptor(alone(memory(64), secure))[0]!.secure_boot, false);
});

test('controllers and NICs are kept on request, and each replacement is named', () => {
  const outcome = (controller: string, keep: boolean, firmware = '') => {
    const devices = [
      item(6, { InstanceID: 1, ResourceSubType: controller }),
      item(17, { InstanceID: 2, Parent: 1, VirtualQuantity: 1 }),
      item(10, { InstanceID: 3, ResourceSubType: 'VmxNet3' }),
    ];
    const machine = readDescriptor(alone(memory(64), firmware, ...devices))[0]!;
    const params = hypervisorParams(machine, keep);
    return [
      params['scsi_controller_type'] ?? params['disk_type'],
      params['nic_type'],
      replacedDevices(machine, params).length,
    ];
  };
  assert.deepEqual(outcome('VirtualSCSI', false), [undefined, undefined, 2]);
  assert.deepEqual(outcome('VirtualSCSI', true), ['pvscsi', 'vmxnet3', 0]);
  assert.deepEqual(outcome('VirtualSCSI', true, efi), ['sata', 'vmxnet3', 1]);
  assert.deepEqual(outcome('lsilogicsas', true), ['mptsas1068', 'vmxnet3', 0]);
  assert.deepEqual(outcome('lsilogicsas', true, efi), ['sata', 'vmxnet3', 1]);
  assert.deepEqual(outcome('lsilogic', true), ['sata', 'vmxnet3', 1]);
});

const public_dir = process.env['SKEIN_OVF_TESTDATA'] ?? '';
const skip =
  !existsSync(join(public_dir, 'INDEX.tsv')) &&
  'set SKEIN_OVF_TESTDATA to a folder with descriptors and an INDEX.tsv';

test("other programs' descriptors give the values that their index lists", { skip }, () => {
  const rows = readFileSync(join(public_dir, 'INDEX.tsv'), 'utf8')
    .trimEnd()
    .split('\n')
    .slice(1)
    .map((row) => row.split('\t'));
  for (const [file, own] of Map.groupBy(rows, (row) => row[0]!))
    assert.deepEqual(
      readDescriptor(readFileSync(join(public_dir, file), 'utf8')).map(
        ({ name, vcpus, memory_mib, firmware, disks, nics }) => [
          name,
          String(vcpus),
          String(memory_mib),
          firmware,
          disks.map(({ size_bytes }) => size_bytes ?? 'unstated').join(','),
          nics.length === 0
            ? '0'
            : `${nics.length}: ${nics.map(({ model, network }) => `${model}@${network ?? ''}`).join(',')}`,
        ],
      ),
      own.map((row) =>
        row.slice(5, 11).map((value, at) => (at === 3 && value === 'unstated' ? 'bios' : value)),
      ),
      file,
    );
  assert.ok(rows.length > 0);
});

test('a disk may name its file by its path, as virt-v2v does, but an id comes first', () => {
  const fileOf = (...files: string[]) => {
    const drive = diskItem('volume').replace(/(ovf:)?\/disk\//, 'image/');
    const disks = ['o:diskId="volume" o:fileRef="image/volume" o:parentRef=""'];
    return readDescriptor(envelope(files, disks, system('vm', memory(64), drive)))[0]!.disks[0]!.file?.href;
  };
  const by_path = 'o:id="volume" o:href="image/volume"';
  assert.equal(fileOf(by_path), 'image/volume');
  assert.equal(fileOf(by_path, 'o:id="image/volume" o:href="other"'), 'other');
  assert.throws(() => fileOf('o:id="a" o:href="b"'), /does not describe the file/);
});
