import assert from 'node:assert/strict';
import { test } from 'node:test';
import { translateDomain } from './libvirt/domain.ts';
import { parseDocument } from './libvirt/elements.ts';
import { domainXml } from './libvirt/testing/samples.ts';
import { planGuest, testCopy } from './plan.ts';
import { parseGuestConfig } from './proxmox/config.ts';
import { translate } from './proxmox/translate.ts';

function planned(machine, deviceMap, feature_level = 7) {
  const options = { nics: true, conflictsCheck: true, deviceMap };
  return planGuest('1', { machine, content: { disks: [] } }, { networks: [], feature_level }, options);
}
const proxmox = (text, ...rest) => planned(translate(parseGuestConfig(text), '1').machine, ...rest);
const libvirt = (xml, ...rest) =>
  planned(translateDomain(parseDocument(domainXml(xml), 'domain')).machine, ...rest);
const hostdev = (type, source) => `<hostdev type='${type}'><source>${source}</source></hostdev>`;
const l4 = { pool: 'l4' };

test('an unmapped device is refused with the options to add', () => {
  assert.throws(
    () => proxmox('hostpci1: 1:0\nhostpci2: 41:00.0,mdev=nvidia-63\nusb0: mapping=key\nusb1: spice'),
    /passed-through.* usb0 \(key\); add --device-map hostpci1=POOL --device-map hostpci2=none --device-map usb0=POOL$/,
  );
  assert.throws(
    () => libvirt(hostdev('pci', "<address bus='0x03' slot='0x00'/>"), ['04:00.0=l4']),
    /passed-through.* hostdev0 \(0000:03:00\.0\); add --device-map hostdev0=POOL$/,
  );
});

test('a device is named by its key, its address, its IDs or its mapping', () => {
  for (const [line, ...names] of [
    ['hostpci0: 0000:4A:00,pcie=1', 'hostpci0', '0000:4a:00.0', '4A:00'],
    ['hostpci0: host=41:00.0', '0000:41:00.0', '41:00.0', '0000:41:00'],
    ['hostpci0: mapping=Tesla_P4', 'Tesla_P4'],
    ['usb2: host=0x046D:0xc52b,usb3=1', 'usb2', '046d:c52b'],
    ['usb0: 3-1.4', '3-1.4', 'usb-3-1.4'],
  ])
    for (const name of names) {
      const { op, warnings } = proxmox(line, [`${name}=l4`]);
      assert.deepEqual([op.skein_devices, warnings], [[l4], []], `${line}, ${name}`);
    }
  const xml = [
    hostdev('pci', "<address domain='0' bus='65' slot='010' function='0x1'/>"),
    hostdev('usb', "<vendor id='0x46d'/><product id='0xc52b'/><address bus='1' device='7'/>"),
    hostdev('usb', "<address bus='1' device='9'/>"),
  ].join('');
  const { op, warnings } = libvirt(xml, ['41:08.1=l4,046d:c52b=keys:n1:usb-1-2', 'hostdev2=none']);
  assert.deepEqual(op.skein_devices, [l4, { pool: 'keys', address: 'n1:usb-1-2' }]);
  assert.deepEqual(warnings, ['not imported: the passed-through device hostdev2']);
});

test('the functions of one card become one device, unless their targets differ', () => {
  const card = 'hostpci0: 01:00.1\nhostpci1: 01:00.0,romfile=x.bin\nhostpci2: 02:00.0;02:00.1';
  const { op, warnings } = proxmox(card, ['01:00.0=l4', 'hostpci2=l4']);
  assert.deepEqual(op.skein_devices, [l4, l4]);
  assert.match(warnings.join('\n'), /become one device.*\nnot imported: settings of .*: romfile\n/);
  const tied = proxmox(card, ['hostpci0=nic:01:00.1', 'hostpci1=nic:01:00.0', 'hostpci2=none']);
  assert.deepEqual(
    tied.op.skein_devices.map(({ address }) => address),
    ['01:00.1', '01:00.0'],
  );
  assert.throws(() => proxmox(card, ['hostpci0=none', 'hostpci2=l4']), /add --device-map hostpci1=POOL$/);
});

test('a mediated device can only be left out, which needs no feature level', () => {
  const mediated = 'hostpci0: mapping=gpu,mdev=nvidia-63';
  assert.throws(() => proxmox(mediated, ['gpu=l4']), /only be left out; use --device-map hostpci0=none/);
  assert.throws(() => libvirt(hostdev('mdev', "<address uuid='c2'/>"), ['c2=l4']), /only be left out/);
  assert.equal('skein_devices' in proxmox(mediated, ['gpu=none'], 6).op, false);
  assert.throws(() => proxmox('hostpci0: 41:00', ['hostpci0=l4'], 6), /needs feature level 7/);
});

test('a guest may not keep more devices than an instance can have', () => {
  const nine = Array.from({ length: 9 }, (_, at) => `usb${at}: 046d:c52b`).join('\n');
  assert.throws(() => proxmox(nine, ['046d:c52b=keys']), /9 devices, but an instance can have at most 8/);
  assert.equal(proxmox(nine, ['046d:c52b=keys', 'usb8=none']).op.skein_devices.length, 8);
});

test('the test copy gets no device', () => {
  assert.equal('skein_devices' in testCopy(proxmox('hostpci0: 41:00', ['hostpci0=l4'])), false);
});

test('a malformed or repeated mapping is refused', () => {
  for (const text of ['hostpci0', '=l4', 'hostpci0=', 'hostpci0=n1:41', 'hostpci0=none:41:00.0', 'a=b=c'])
    assert.throws(() => proxmox('cores: 1', [text]), /expected DEVICE=POOL/, text);
  assert.throws(() => proxmox('cores: 1', ['41:00.0=l4', '0000:41:00.0=none']), /given twice/);
});
