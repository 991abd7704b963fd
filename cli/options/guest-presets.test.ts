import assert from 'node:assert/strict';
import { test } from 'node:test';
import { windowsGuest } from './guest-presets.ts';
import { osParametersWithImage } from './image-options.ts';

test('-H wins over --guest windows, and removes the values that it rules out', () => {
  const { hvparams } = windowsGuest(undefined, { disk_type: 'paravirtual' });
  assert.deepEqual(
    ['disk_type', 'nic_type', 'secure_boot', 'tpm', 'hyperv'].map((name) => hvparams[name]),
    ['paravirtual', 'e1000e', true, true, true],
  );
  for (const given of [{ uefi: 'False' }, { machine_version: 'pc' }])
    assert.equal(windowsGuest('kvm', given).hvparams['secure_boot'], undefined);
  assert.throws(() => windowsGuest('xen-hvm'), /needs the hypervisor kvm/);
});

test('--iso fills two drives, and a third is refused', () => {
  assert.deepEqual(osParametersWithImage({ iso: ['a', 'b'] }).osparams, { 'os-iso': 'a', 'os-iso2': 'b' });
  assert.throws(() => osParametersWithImage({ iso: ['a', 'b', 'c'] }), /has two CD-ROM drives/);
});
