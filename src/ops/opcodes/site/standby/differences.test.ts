import assert from 'node:assert/strict';
import { test } from 'node:test';
import { member_values } from '../../../../config/hypervisors/host-access.ts';
import { default_hvparams, hypervisors } from '../../../../config/hypervisors/index.ts';
import type { Params } from '../../../../config/model.ts';
import { hostSettings } from '../../backup/restore-checks.ts';
import { hostParamWarnings, isDifference } from './differences.ts';

function warningsOf(hypervisor: string, original: Params, standby: Params = {}): readonly string[] {
  const layers = (own: Params) => ({ own, filled: { ...default_hvparams[hypervisor], ...own } });
  return hostParamWarnings(hypervisor, layers(original), layers(standby));
}

test('every parameter that does not travel causes a warning, until the standby has it', () => {
  for (const [hypervisor, { params }] of Object.entries(hypervisors))
    for (const [name, { concerns }] of Object.entries(params)) {
      const own = { [name]: 'other' };
      const found = warningsOf(hypervisor, own).map((text) => [text.includes(name), isDifference(text)]);
      assert.deepEqual(found, concerns === 'guest' ? [] : [[true, concerns !== 'host']], name);
      assert.deepEqual(warningsOf(hypervisor, own, own), []);
    }
});

test('no parameter that concerns the guest is a path of the host', () => {
  for (const { params } of Object.values(hypervisors))
    for (const [name, { concerns, syntax }] of Object.entries(params))
      assert.ok(concerns !== 'guest' || !/path|address|user/.test(syntax), name);
});

test('members may set only these parameters', () => {
  assert.equal(
    [...member_values.keys()].sort().join(' '),
    'boot_order cdrom_disk_type disk_type hyperv kernel_path machine_version nic_type secure_boot tpm uefi usb_mouse use_localtime vnc_bind_address',
  );
});

test('a backup is trusted with the same CPU models as a recovery point', () => {
  const found = (cpu_type: string) => hostSettings({ hypervisor: 'kvm', hvparams: { cpu_type } }, {});
  assert.deepEqual([found('host,+aes'), found('host,x=/file')], [[], ['cpu_type']]);
});
