import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { decodeText } from '../../../src/text/decode.ts';
import { untidyForms } from '../../../src/text/testing/variants.ts';
import { ImportError } from '../types.ts';
import { type Domain, translateDomain } from './domain.ts';
import { parseDocument } from './elements.ts';
import { backingXml, bios, diskXml, domainXml } from './testing/samples.ts';

const read = (text: string): Domain => translateDomain(parseDocument(text, 'domain'));
const uuid = '0f1e2d3c-4b5a-4978-8796-a5b4c3d2e1f0';

const sample = domainXml(
  `${diskXml('/vm/data.raw', 'sdb', "<serial>7</serial><boot order='1'/>")}
    ${diskXml('/vm/top.qcow2', 'sda', backingXml('/vm/base.raw', '<backingStore/>'))}
    <disk device='cdrom'><source file='/iso/setup.iso'/><target dev='hdc'/></disk>
    <controller type='scsi' index='0' model='lsisas1068'/>
    <interface type='bridge'>
      <mac address='52:54:0:AB:c:01'/><source bridge='br0'/><model type='virtio-transitional'/>
      <vlan><tag id='5' nativeMode='untagged'/><tag id='6'/></vlan><link state='down'/>
      <filterref filter='clean-traffic'/>
    </interface>
    <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
    <graphics type='vnc' passwd='hunter2'/><vsock/>
    <tpm><backend type='emulator' version='2.0'/></tpm>`,
  `<uuid>${uuid.toUpperCase()}</uuid><title>Büro</title><vcpu current='4'>8</vcpu>
  <cpu><topology sockets='2' dies='2' cores='1' threads='2'/></cpu><clock offset='localtime'/>
  <metadata><i:libosinfo xmlns:i='urn:i'><i:os id='http://microsoft.com/win/11'/></i:libosinfo></metadata>
  <os firmware='efi'><type machine='pc-q35-7.2'>hvm</type><loader secure='yes'/></os>`,
);

test('a translated domain keeps its hardware, and the settings that are left out are listed', () => {
  const { machine, disks, nvram, tpm_path } = read(sample);
  assert.deepEqual(machine, {
    name: 'web1',
    description: 'Büro',
    vcpus: 4,
    topology: { sockets: 1, cores: 2, threads: 2 },
    memory_mib: 256,
    firmware: 'efi',
    secure_boot: false,
    tpm: true,
    is_windows: true,
    disks: Array(2).fill({ size_bytes: null, file: null, bus: 'mptsas1068' }),
    nics: [
      {
        model: 'virtio',
        network: 'br0',
        mac: '52:54:00:ab:0c:01',
        vlan: 5,
        trunks: [6],
        is_disconnected: true,
      },
    ],
    smbios_uuid: uuid,
    chipset: 'q35',
    boot_disk: 1,
    has_local_time: true,
    has_guest_agent: true,
    left_out: [
      'the serial number or WWN of the disk sdb, so its name in /dev/disk/by-id changes',
      'the CD-ROM drive hdc with /iso/setup.iso',
      'the firewall rules of NIC 0 (clean-traffic)',
      'other devices (vsock)',
      'the password of the graphical console',
      'the maximum of 8 vCPUs',
    ],
  });
  assert.deepEqual(disks[0]!.images, [
    { location: { path: '/vm/top.qcow2' }, format: 'qcow2' },
    { location: { path: '/vm/base.raw' }, format: 'raw' },
  ]);
  assert.equal(nvram?.path, '/var/lib/libvirt/qemu/nvram/web1_VARS.fd');
  assert.equal(tpm_path, `/var/lib/libvirt/swtpm/${uuid}/tpm2/tpm2-00.permall`);
});

test("absent settings have libvirt's defaults", () => {
  const text = domainXml(`${diskXml('/a.raw', 'sda')}<interface type='user'/>`, '');
  const { vcpus, memory_mib, chipset, disks, nics } = read(text.replace(" unit='MiB'>256", '>2049')).machine;
  assert.deepEqual(
    [vcpus, memory_mib, chipset, disks[0]!.bus, nics[0]!.model],
    [1, 3, 'pc', 'lsi53c895a', 'rtl8139'],
  );
});

test('disks are ordered by the bus that appears first, even if a CD-ROM drive put it first', () => {
  const drive = "<disk device='cdrom'><target dev='hdc'/></disk>";
  const devices = ['vdaa', 'hda', 'vdz'].map((target) => diskXml('/a.raw', target)).join('');
  const { disks, machine } = read(domainXml(drive + devices));
  assert.deepEqual(
    [disks.map(({ target }) => target), machine.boot_disk],
    [['hda', 'vdz', 'vdaa'], undefined],
  );
});

test('what cannot be imported is refused with its cause', () => {
  const withDisk = (more: string): string => domainXml(diskXml('/a.qcow2', 'vdb', more));
  const cases: readonly (readonly [string, RegExp])[] = [
    [sample.replace("'qemu'", "'lxc'"), /container/],
    [sample.replace("'qemu'", "'xen'"), /hypervisor "xen"/],
    [domainXml('', bios.replace('x86_64', 'aarch64')), /architecture "aarch64"/],
    [domainXml("<interface type='hostdev'/>"), /NIC 0 is a passed-through/],
    [sample.replace('emulator', 'passthrough'), /passed-through devices \(tpm\)/],
    [domainXml("<memory model='nvdimm'/>"), /persistent memory/],
    [domainXml('', "<q:commandline xmlns:q='urn:q'><q:arg value='-drive'/></q:commandline>"), /add a disk/],
    [withDisk('<encryption/>'), /vdb is encrypted/],
    [withDisk('<shareable/>'), /vdb is shared/],
    [withDisk('<mirror/>'), /block job/],
    [withDisk("<blockio logical_block_size='4096'/>"), /sector size "4096"/],
    [withDisk("<backingStore type='network'><source protocol='rbd'/></backingStore>"), /network disk.*"rbd"/],
    [withDisk('').replace("'disk'", "'lun'"), /passed-through SCSI/],
    [sample.replace('web1', '../web2'), /invalid name/],
    [`<domainsnapshot>${sample}</domainsnapshot>`, /root element "domainsnapshot"/],
    [`<!DOCTYPE domain>${sample}`, /DOCTYPE/],
    [domainXml('<a>'.repeat(20_000) + '</a>'.repeat(20_000)), /nested more than 100/],
    [domainXml('<disk/>'.repeat(600)), /more than 512 children/],
  ];
  for (const [text, cause] of cases) assert.throws(() => read(text), cause);
});

test('the encoding and layout of the XML file make no difference, and a truncated file is refused', () => {
  const forms = {
    ...untidyForms(sample),
    declared: Buffer.from(`<?xml version="1.0"?>\n<!-- a -->${sample}`),
  };
  for (const [name, bytes] of Object.entries(forms))
    assert.deepEqual(read(decodeText(bytes)), read(sample), name);
  for (const { index } of sample.matchAll(/</g))
    assert.throws(() => read(sample.slice(0, index)), ImportError);
});

test('generated domains translate to what was generated', async () => {
  const count = fc.integer({ min: 1, max: 8 });
  const slots = fc.uniqueArray(fc.integer({ min: 16, max: 31 }), { minLength: 1 });
  const units = fc.constantFrom(...Object.entries({ b: 2 ** 30, KiB: 2 ** 20, M: 1_024, GiB: 1 }));
  const address = (slot: number): string => `<address type='pci' bus='0x00' slot='0x${slot.toString(16)}'/>`;
  const property = fc.property(
    count,
    count,
    count,
    units,
    slots,
    fc.uuid(),
    (gib, sockets, cores, [unit, per_gib], used, id) => {
      const devices = used.map(
        (slot, index) => `${diskXml(`/${slot}.raw`, `vd${(index + 10).toString(36)}`, address(slot))}
        <interface type='bridge'><mac address='52:54:00:00:00:${slot}'/>${address(slot)}</interface>`,
      );
      const settings = `<uuid>${id}</uuid><vcpu>${sockets * cores}</vcpu>
      <cpu><topology sockets='${sockets}' cores='${cores}' threads='1'/></cpu>`;
      const { machine, disks } = read(
        domainXml(devices.join(''), settings).replace("MiB'>256", `${unit}'>${gib * per_gib}`),
      );
      const sorted = used.toSorted();
      assert.deepEqual([machine.memory_mib, machine.smbios_uuid], [gib * 1_024, id]);
      assert.deepEqual(machine.topology, { sockets, cores, threads: 1 });
      assert.deepEqual(
        disks.map(({ images }) => images[0]!.location),
        sorted.map((slot) => ({ path: `/${slot}.raw` })),
      );
      assert.deepEqual(
        machine.nics.map(({ mac }) => Number(mac!.slice(-2))),
        sorted,
      );
      assert.equal(disks[machine.boot_disk ?? 0]!.target, 'vda');
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 60 });
});

test('a mutated domain gives a valid machine or an ImportError', async () => {
  const word = fc.oneof(
    fc.constantFrom('', '0', '3', '-1', '1e9', '9'.repeat(30), 'constructor', 'disk'),
    fc.string(),
  );
  const property = fc.property(
    fc.array(fc.tuple(fc.nat(), word), { minLength: 1, maxLength: 3 }),
    (edits) => {
      const parts = sample.split(/((?<==')[^']*|(?<=>)[\w-]+)/);
      for (const [at, text] of edits) parts[at % parts.length] = text;
      try {
        const { vcpus, memory_mib, topology, nics } = read(parts.join('')).machine;
        assert.ok([vcpus, memory_mib].every((each) => Number.isSafeInteger(each) && each > 0));
        if (topology) assert.equal(topology.sockets * topology.cores * topology.threads, vcpus);
        for (const { mac } of nics) if (mac) assert.match(mac, /^[\da-f:]{17}$/);
      } catch (error) {
        if (!(error instanceof ImportError)) throw error;
      }
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 500 });
});
