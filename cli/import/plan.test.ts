import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OvfMachine, OvfNic } from '../ovf/descriptor.ts';
import { type GuestImportOptions, planGuest, testCopy } from './plan.ts';
import { parseSource } from './run-import.ts';

function planned(nics: Partial<OvfNic>[], options: Partial<GuestImportOptions> = {}) {
  const machine = {
    name: 'Web1.example.org',
    description: '',
    vcpus: 1,
    memory_mib: 64,
    disks: [],
    left_out: [],
    nics,
  };
  const guest = { machine: machine as unknown as OvfMachine, content: { disks: [] } };
  const given = { nics: true, conflictsCheck: true, ...options } as GuestImportOptions;
  return planGuest('1', guest, { networks: ['office'], feature_level: 6 }, given);
}

test('NICs keep their MAC addresses and VLANs, and follow --network and --net', () => {
  const mac = '52:54:00:00:00:01';
  const nics = [
    { network: 'vmbr0', mac, vlan: 10, trunks: [20, 30] },
    { network: 'vmbr0', vlan: 40 },
    { network: 'vmbr0', is_disconnected: true },
    { network: 'VM Network, old', trunks: [5] },
    { network: 'dmz' },
  ];
  const network = ['vmbr0=br0,vmbr0.40=office', 'VM Network, old=br1'];
  const { op, warnings } = planned(nics, { network, net: ['1:ip=192.0.2.7'] });
  assert.equal(op.instance_name, 'web1.example.org');
  assert.deepEqual(op['nics'], [
    { link: 'br0', vlan: '.10:20:30', mac },
    { network: 'office', ip: '192.0.2.7' },
    { link: 'br1', vlan: ':5' },
    {},
  ]);
  assert.match(
    warnings.join('\n'),
    /NIC 1 .*VLAN.*\nNIC 2 is left out.*\nNIC 4 .*default link instead of "dmz"/,
  );
  assert.throws(() => planned(nics, { start: true }), /separate networks/);
  assert.throws(() => planned(nics, { net: ['5:link=br0'] }), /no NIC 5/);
  assert.throws(() => planned(nics, { network: ['vmbr0'] }), /expected FROM=TO/);
});

test('a source is a host, a path on a host, or a local path, and never an option of ssh', () => {
  for (const [text, destination, path] of [
    ['root@pve1', 'root@pve1', null],
    ['root@2001:db8::1', 'root@2001:db8::1', null],
    ['esx1:/vmfs/a b/c.vmx', 'esx1', '/vmfs/a b/c.vmx'],
    ['ssh://me@kvm1:2222/a.xml', 'ssh://me@kvm1:2222', '/a.xml'],
    ['./usr', null, '/usr'],
    ['local', null, null],
  ] as const)
    assert.deepEqual(parseSource(text, '/'), { destination, path });
  for (const text of ['', '-oProxyCommand=true', 'missing.vma.zst', 'qemu+ssh://kvm1/system', 'a;b'])
    assert.throws(() => parseSource(text, '/'), /does not exist, and is not the name/);
});

test('the copy of --test-boot does not share the system UUID of the guest', () => {
  const plan = planned([]);
  const op = { ...plan.op, hvparams: { smbios_uuid: '564d0102-0304-4506-8708-090a0b0c0d0e', acpi: true } };
  assert.deepEqual(testCopy({ ...plan, op }).hvparams, { acpi: true });
});
