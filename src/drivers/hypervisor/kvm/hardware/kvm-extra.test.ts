import assert from 'node:assert/strict';
import test from 'node:test';
import {
  extraOptions,
  extraWords,
  withAccelerator,
  wordsOf,
} from '../../../../config/hypervisors/kvm-extra.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { withHardware } from './hardware-revision.ts';

for (const [text, words] of [
  ['', []],
  [' -a \t b ', ['-a', 'b']],
  ['-smbios "type=1,manufacturer=Example Corp"', ['-smbios', 'type=1,manufacturer=Example Corp']],
  [`a='b "c'"d \\"e" f\\ g ''`, ['a=b "cd "e', 'f g', '']],
  ['-a $HOME;*', ['-a', '$HOME;*']],
  ['-device {"driver":"pvpanic"}', ['-device', '{"driver":"pvpanic"}']],
  [`-device '{"driver": "pvpanic"}'`, ['-device', '{"driver": "pvpanic"}']],
  ["-smbios product=Bob's -usb", ['-smbios', "product=Bob's", '-usb']],
] as const)
  test(`kvm_extra=${text} is split`, () => assert.deepEqual(extraWords(text), words));

for (const [kvm_extra, kvm_flag, left] of [
  ['-enable-kvm -usb', 'enabled', '-usb'],
  ['--enable-kvm', 'enabled', ''],
  ['-machine accel=kvm,vmport=off', 'enabled', '-machine vmport=off'],
  ['-M accel=kvm:tcg', '', ''],
  ['-accel kvm,kernel-irqchip=split', 'enabled', '-accel kvm,kernel-irqchip=split'],
  ['-accel tcg', 'disabled', ''],
] as const)
  test(`kvm_extra=${kvm_extra} chooses the accelerator`, () => {
    const { hvparams } = withHardware(guestSpec({ hvparams: { kvm_extra, kvm_flag: '' } }));
    assert.equal(hvparams['kvm_flag'], kvm_flag);
    assert.equal(withAccelerator(extraOptions(kvm_extra), 'kvm').flatMap(wordsOf).join(' '), left);
  });
