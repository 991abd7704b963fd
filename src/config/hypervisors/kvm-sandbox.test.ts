import assert from 'node:assert/strict';
import test from 'node:test';
import { kvm } from './kvm.ts';
import { needsRoot, sandboxByDefault } from './kvm-sandbox.ts';

test('a new instance gets the sandbox from feature level 3, unless it is told otherwise or needs root', () => {
  assert.deepEqual(sandboxByDefault({}, 3), { params: { sandbox: true } });
  assert.deepEqual(sandboxByDefault({}, 2), { params: {} });
  assert.deepEqual(sandboxByDefault({ sandbox: false }, 3), { params: {} });
  assert.deepEqual(sandboxByDefault({ usb_devices: 'host:1.2' }, 3), {
    params: { sandbox: false },
    warning: 'QEMU will run without its sandbox, because usb_devices names a device of the host',
  });
  assert.match(String(sandboxByDefault({ migration_caps: 'postcopy-ram' }, 3).warning), /userfaultfd/);
});

test('kvm_extra needs root if it uses something of the host', () => {
  const privileged = [
    '-cdrom a.iso',
    '-drive file=a.img',
    '-serial file:log',
    '-netdev tap,id=a',
    '-D /var/log/q',
    '-device vfio-pci,host=01:00.0',
    '-blockdev {"driver":"file","filename":"/a"}',
    '-sandbox off',
  ];
  for (const kvm_extra of privileged) assert.match(String(needsRoot({ kvm_extra })), /kvm_extra/, kvm_extra);
  const harmless = [
    '',
    '-object rng-random,id=r,filename=/dev/urandom',
    '-bios /usr/share/ovmf/OVMF.fd',
    '-fw_cfg name=opt/a/b,string=c',
    '-netdev user,id=a',
    '-drive if=ide,index=2,media=cdrom',
  ];
  for (const kvm_extra of harmless) assert.equal(needsRoot({ kvm_extra }), null, kvm_extra);
});

test('the sandbox allows another user on every disk template, and refuses what needs root', () => {
  const confined = { security_model: 'pool', use_chroot: true };
  assert.equal(kvm.conflicts(confined, 'mirror').length, 2);
  assert.deepEqual(kvm.conflicts({ ...confined, sandbox: true }, 'mirror'), []);
  const [conflict] = kvm.conflicts({ sandbox: true, kvm_path: '/root/qemu' }, 'file');
  assert.match(String(conflict?.text), /sandbox=true is not possible, because kvm_path/);
});
