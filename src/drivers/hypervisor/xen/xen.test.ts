/**
 * Tests the parts of the Xen driver that need no Xen. test/hosts/xen.test.ts checks the configurations with
 * the real xl.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_hvparams } from '../../../config/hypervisors/index.ts';
import type { GuestSpec } from '../types.ts';
import { validate } from './checks.ts';
import { parseDomains, parseDomainTimes, parseInfo } from './xl.ts';
import { type XenName, xlConfig } from './xl-config.ts';

const uuid = '11111111-2222-4333-8444-555555555555';
const nic = {
  uuid,
  index: 0,
  name: null,
  mac: 'aa:00:00:00:00:01',
  ip: null,
  mode: 'bridged',
  link: 'br0',
  vlan: '',
};

function config(
  hypervisor: XenName,
  given: GuestSpec['hvparams'],
  link = 'br0',
  more: Partial<GuestSpec> = {},
): string {
  const guest: GuestSpec = {
    uuid,
    name: 'web',
    epoch: 1,
    memory_mib: 512,
    vcpus: 2,
    tags: [],
    protected: false,
    hvparams: { ...default_hvparams[hypervisor], ...given },
    disks: [{ uuid, path: '/srv/disk', mode: 'ro' }],
    nics: [{ ...nic, link }],
    ...more,
  };
  return xlConfig(hypervisor, guest, { devices: ['/dev/loop0'], vnc_password: '' });
}

test('a PV guest with the default parameters gets the expected xl configuration', () => {
  assert.equal(
    config('xen-pvm', {}),
    `name = "web"
uuid = "${uuid}"
memory = 512
maxmem = 512
vcpus = 2
cpu_weight = 256
cap = 0
type = "pv"
kernel = "/boot/vmlinuz-3-xenU"
root = "/dev/xvda1"
extra = "ro"
disk = [ "format=raw,vdev=sda,access=ro,backendtype=phy,target=/dev/loop0" ]
vif = [ "mac=aa:00:00:00:00:01,type=vif,script=/bin/true" ]
`,
  );
});

test('a domain that automatic ballooning has shrunk is created with only that much memory', () => {
  const text = config('xen-pvm', {}, 'br0', { balloon_setting: { withheld_mib: 128 } });
  assert.match(text, /^memory = 384\nmaxmem = 512$/m);
});

test('CPU masks, boot loaders and CPUID lists are written in xl syntax', () => {
  assert.match(config('xen-pvm', { cpu_mask: '1,2,3' }), /^cpus = "1-3"$/m);
  assert.match(config('xen-pvm', { cpu_mask: '1:all' }), /^cpus = \[ "1", "all" \]$/m);
  const loaded = config('xen-pvm', {
    use_bootloader: true,
    bootloader_path: '/pygrub',
    bootloader_args: '-q -n',
  });
  assert.match(loaded, /^bootloader_args = \[ "-q", "-n" \]$/m);
  assert.doesNotMatch(loaded, /^kernel/m);
  assert.match(
    config('xen-hvm', { cpuid: "['1:ecx=x0', '7,0:ebx=1']" }),
    /^cpuid = \[ "1:ecx=x0", "7,0:ebx=1" \]$/m,
  );
});

test('a parameter value cannot inject settings into the xl configuration', () => {
  assert.ok(
    config('xen-pvm', { kernel_args: 'a\\"; pci=["x"]' }).includes('extra = "a\\\\\\"; pci=[\\"x\\"]"\n'),
  );
  assert.throws(() => config('xen-pvm', { kernel_args: 'a\npci=[]' }), /control character/);
  assert.throws(() => config('xen-pvm', { vif_script: '/vif' }, 'br0,script=/other'), /no comma/);
  for (const hvparams of [
    { vif_script: '/a,backend=1' },
    { cpuid: "[]; pci=['x']" },
    { pci_pass: "0:0']" },
    { soundhw: 'a,b' },
  ])
    assert.throws(() => validate('xen-hvm', hvparams), /expected/);
  validate('xen-hvm', {
    pci_pass: '03:00.0;0000:04:00.1,permissive=1',
    cpuid: '[ \'1:ecx=x0\', "2:eax=1" ]',
  });
});

test('a list of domains is read completely or not at all', () => {
  const header = 'Name   ID   Mem VCPUs\tState\tTime(s)   UUID   Reason-Code\tSecurity Label\n';
  assert.deepEqual(
    parseDomains(`${header}a 1 b   7   128     1     --psrd       1.5 ${uuid}        1                -\n`),
    [{ id: 7, uuid, memory_mib: 128, paused: true, dying: true, shutdown: 'reboot' }],
  );
  assert.deepEqual(
    [
      ...parseDomainTimes(
        `${header}a 1 b   7   128     1     r-----      81.5 ${uuid}        -                -\n`,
      ),
    ],
    [[uuid, { id: 7, cpu_s: 81.5 }]],
  );
  assert.throws(() => parseDomains(header), /dom0/);
  assert.throws(() => parseDomains(`${header}web 7 128\n`), /cannot read/);
});

test('claimed memory is not free', () => {
  const fields = {
    nr_cpus: 16,
    nr_nodes: 2,
    cores_per_socket: 4,
    threads_per_core: 2,
    xen_version: '4.17.7',
  };
  const memory = { total_memory: 4096, free_memory: 1000, outstanding_claims: 200 };
  const text = Object.entries({ ...fields, ...memory }).map(([key, value]) => `${key}   : ${value}\n`);
  assert.partialDeepStrictEqual(parseInfo(text.join('')), {
    free_memory_mib: 800,
    cpus: 16,
    topology: { sockets: 2 },
  });
});

test('disks and NICs keep their names when the first one is gone and another is inserted', () => {
  const disks = [2, 1].map((ordinal) => ({ uuid, path: '/srv/disk', mode: 'rw', place: { ordinal } }));
  const nics = [2, 1].map((ordinal) => ({ ...nic, place: { ordinal } }));
  const text = config('xen-pvm', {}, 'br0', { disks, nics });
  assert.deepEqual(text.match(/vdev=\w+|devid=\d+/g), ['vdev=sdc', 'vdev=sdb', 'devid=2', 'devid=1']);
});
