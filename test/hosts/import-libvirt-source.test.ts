/** Tests what an import learns from Debian's real libvirt over SSH. The guests have no operating system. */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { openSource } from '../../cli/import/libvirt/source.ts';
import { bios, diskXml, domainXml } from '../../cli/import/libvirt/testing/samples.ts';
import { sshHost } from '../../cli/import/source-host.ts';
import type { SourceGuest, SourceHost } from '../../cli/import/types.ts';
import { images, suiteLibvirt, why_no_libvirt } from './support/libvirt-host.ts';

const filesOf = ({ content }: SourceGuest): readonly string[] =>
  content.disks
    .flatMap((disk) => (disk.kind === 'chain' ? disk.layers : []))
    .flatMap((layer) => (layer.format === 'vmdk' ? layer.extents.map(({ file }) => file) : layer.file))
    .map(({ path }) => basename(path));

describe('libvirt as the source of an import', { skip: why_no_libvirt }, () => {
  const kvm = suiteLibvirt();
  let host: SourceHost & Disposable;
  before(async () => {
    host = await sshHost(kvm().server.destination, kvm().server.env, () => undefined);
  });
  after(() => host[Symbol.dispose]());
  const open = (...allowed: string[]) => openSource({ host, path: null, allowed });
  const read = async (name: string, ...allowed: string[]) => (await open(...allowed)).describe(name);
  const define = (name: string, devices = '', settings = bios) =>
    kvm().define(domainXml(devices, settings, name));

  test('it reports each state, and takes no name for an ID or an option', async () => {
    for (const name of ['web', '1', '--all; list']) await define(name);
    await kvm().sh('virsh start web; virsh autostart web');
    await kvm().define(domainXml('', bios, 'brief'), 'create');
    const source = await open();
    assert.deepEqual(await source.list(), ['--all; list', '1', 'brief', 'web']);
    for (const name of ['1', '--all; list']) {
      assert.deepEqual(await source.state(name), { obstacles: [], unknown: null });
      assert.equal((await source.describe(name)).machine.name, name);
    }
    const reasons = async (name: string) =>
      (await source.state(name)).obstacles.map(({ reason }) => reason).join('; ');
    const { remedy } = (await source.state('web')).obstacles[0]!;
    await host.run(remedy!.argv);
    assert.equal(await reasons('web'), 'it is running');
    await host.run(remedy!.undo);
    assert.match(await reasons('web'), /starts automatically.*running/);
    await kvm().sh('virsh suspend web');
    assert.match(await reasons('web'), /paused/);
    await kvm().sh('virsh managedsave web');
    assert.match(await reasons('web'), /suspended to a file/);
    assert.match(await reasons('brief'), /transient/);
    await kvm().sh('virsh destroy brief');
    await assert.rejects(source.state('brief'), /virsh failed/);
  });

  test('it finds volumes, VMDK extents, and the VLAN of a port group', async () => {
    await kvm().sh(`virsh pool-create-as fast dir --target /var/lib/fast --build
      virsh vol-create-as fast 'my data' 2M; qemu-img create -f vmdk -o subformat=monolithicFlat old.vmdk 1M`);
    await kvm().define(
      `<network><name>ovs</name><forward mode='bridge'/><bridge name='ovs0'/><virtualport type='openvswitch'/>
        <portgroup name='dmz'><vlan><tag id='30'/></vlan></portgroup></network>`,
      'net-define',
    );
    await define(
      'mixed',
      `<disk type='volume'><source pool='fast' volume='my data'/><target dev='vda'/></disk>
      ${diskXml(`${images}/old.vmdk`, 'vdb')}
      <interface type='network'><source network='ovs' portgroup='dmz'/></interface>`,
    );
    const guest = await read('mixed');
    assert.deepEqual(filesOf(guest), ['my data', 'old-flat.vmdk']);
    assert.equal(guest.machine.nics[0]!.vlan, 30);
    await kvm().sh("ln -s '/var/lib/fast/my data' link.raw");
    await define('twin', diskXml(`${images}/link.raw`));
    await assert.rejects(read('twin'), /writable disk of the guest mixed/);
    await assert.rejects(read('mixed'), /writable disk of the guest twin/);
  });

  test('a header may name a base beside its image, in a pool or in an allowed directory', async () => {
    await kvm().sh('virsh pool-create-as bases dir --target /var/lib/bases --build');
    await define('clone', diskXml(`${images}/clone.qcow2`));
    await define('owner', diskXml(`${images}/owned.raw`));
    async function withBase(path: string, ...allowed: string[]): Promise<readonly string[]> {
      await kvm().sh(`mkdir -p $(dirname ${path}); truncate -s 1M ${path}
        qemu-img create -f qcow2 -F raw -b ${path} clone.qcow2`);
      return filesOf(await read('clone', ...allowed));
    }
    assert.deepEqual(await withBase('beside'), ['clone.qcow2', 'beside']);
    assert.deepEqual(await withBase('/var/lib/bases/a'), ['clone.qcow2', 'a']);
    assert.deepEqual(await withBase('/var/lib/other/b', '/var/lib/other'), ['clone.qcow2', 'b']);
    for (const path of ['/var/lib/other/b', '/var/lib/bases/.hidden'])
      await assert.rejects(withBase(path), /outside the guest's own storage/);
    await assert.rejects(withBase('owned.raw'), /writable disk of the guest owner/);
  });

  test('it reads a block device that the XML names, but none that only a header names', async (t) => {
    const device = await kvm().sh('truncate -s 3M loop; losetup --find --show loop');
    t.after(() => kvm().sh(`losetup --detach ${device}`));
    await kvm().sh(`qemu-img create -f qcow2 -F raw -b ${device} over.qcow2`);
    await define('over', diskXml(`${images}/over.qcow2`));
    await assert.rejects(read('over'), /outside the guest's own storage/);
    await define('block', `<disk type='block'><source dev='${device}'/><target dev='vda'/></disk>`);
    assert.equal((await read('block')).machine.disks[0]!.size_bytes, 3 << 20);
    const { content } = await read('block');
    assert.deepEqual((await read('block')).content, content);
    await kvm().sh(`echo changed | dd of=${device} conv=fsync status=none`);
    assert.notDeepEqual((await read('block')).content, content);
  });

  test('it refuses a disk that a shutdown would detach', async () => {
    await define('plugged', '', `${bios}<features><acpi/></features>`);
    await kvm().sh(
      `truncate -s 1M extra; virsh start plugged; virsh attach-disk plugged ${images}/extra vdb`,
    );
    await assert.rejects(read('plugged'), /vdb is in use, but/);
    await kvm().sh('virsh destroy plugged');
  });

  test('the variable store that libvirt has chosen decides on Secure Boot', async () => {
    const without_keys = "<firmware><feature name='enrolled-keys' enabled='no'/></firmware>";
    for (const [name, features] of Object.entries({ enrolled: '', open: without_keys })) {
      await define(
        name,
        '',
        `<os firmware='efi'><type machine='q35'>hvm</type>${features}</os><features><acpi/></features>`,
      );
      await kvm().sh(`virsh start --paused ${name}; virsh destroy ${name}`);
      const { machine, content } = await read(name);
      assert.equal(machine.secure_boot, name === 'enrolled');
      assert.equal(content.uefi_variables?.size_bytes, 540_672);
    }
  });
});
