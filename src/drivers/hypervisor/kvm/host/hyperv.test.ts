import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import test from 'node:test';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { createCpuModels } from './cpu-support.ts';
import type { QemuChoice } from './qemu-choice.ts';

test('a guest starts without Hyper-V enlightenments if QEMU refuses them', async () => {
  const choice = { qemu: async () => '/bin/false', accelerator: async () => ({ accel: 'kvm' }) };
  const warnings: string[] = [];
  const models = createCpuModels(tmpdir(), choice as unknown as QemuChoice, (text) => warnings.push(text));
  const { hvparams } = await models.decide(guestSpec({ hvparams: { hyperv: true } }));
  assert.equal(hvparams['hyperv'], false);
  assert.match(warnings.join(), /starts without Hyper-V enlightenments/);
});
