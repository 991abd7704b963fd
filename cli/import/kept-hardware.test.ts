import assert from 'node:assert/strict';
import { test } from 'node:test';
import { kvm } from '../../src/config/hypervisors/kvm.ts';
import { valueProblem } from '../../src/config/hypervisors/parameter.ts';
import type { Params } from '../../src/config/model.ts';
import type { OvfMachine } from '../ovf/descriptor.ts';
import { disksOn, plainMachine } from '../ovf/testing/plain-machine.ts';
import { hardwareLosses, keptParams } from './kept-hardware.ts';
import type { GuestContent } from './types.ts';

const smbios_uuid = '564d0102-0304-4506-8708-090a0b0c0d0e';

function losses(
  given: Partial<OvfMachine>,
  overrides: Params = {},
  content: Partial<GuestContent> = {},
): string {
  const machine = plainMachine(given);
  return hardwareLosses(machine, { ...keptParams(machine), ...overrides }, { disks: [], ...content }).join(
    '\n',
  );
}

test("the parameters are valid for each firmware and controller, whatever the cluster's defaults are", () => {
  const defaults = {
    kernel_path: '/vmlinuz',
    acpi: false,
    secure_boot: true,
    spice_bind: '::1',
    max_vcpus: 7,
    machine_version: 'microvm',
  };
  const topology = { sockets: 2, cores: 2, threads: 1 };
  for (const bus of [null, 'ide', 'nvme', 'virtio-scsi', 'lsi53c895a', 'megasas', 'pvscsi', 'mptsas1068'])
    for (const firmware of [{}, { firmware: 'efi' }, { firmware: 'efi', secure_boot: true }] as const) {
      const params = keptParams(
        plainMachine({ ...firmware, disks: disksOn(bus), tpm: true, smbios_uuid, topology }),
      );
      assert.deepEqual(kvm.conflicts({ ...defaults, ...params }, 'mirror'), []);
      for (const [name, value] of Object.entries(params))
        assert.deepEqual([name in kvm.params, valueProblem(kvm.params, name, value)], [true, null], name);
    }
});

test('each change of the hardware is named', () => {
  assert.equal(losses({ smbios_uuid, chipset: 'q35' }), '');
  const cases: readonly (readonly [Partial<OvfMachine>, RegExp])[] = [
    [{ disks: disksOn('mptsas1068', 9) }, /mptsas1068 is replaced by disk_type=sata/],
    [{ disks: disksOn('lsi53c895a', 8) }, /replaced by disk_type=sata/],
    [{ disks: disksOn('megasas'), firmware: 'efi' }, /disk_type=sata\nthe UEFI variables are lost/],
    [
      { disks: [...disksOn('ide'), ...disksOn('pvscsi')], boot_disk: 1 },
      /ide is replaced by scsi_controller_type=pvscsi\n.*UUID$/,
    ],
    [{ disks: disksOn('ide'), firmware: 'efi', secure_boot: true }, /IDE disks become SATA/],
    [{ nics: [{ model: 'tulip', network: null }] }, /tulip is replaced by nic_type=e1000\n.*PCI addresses/],
    [{ tpm: true }, /TPM are lost.*BitLocker/],
  ];
  for (const [machine, expected] of cases) assert.match(losses(machine), expected);
});

test('kept firmware state leaves only the warning about measurements, unless -H drops it', () => {
  const state = { kind: 'archived', name: 'state', size_bytes: 1 } as const;
  const withState = (overrides: Params): string =>
    losses({ firmware: 'efi', tpm: true }, overrides, { uefi_variables: state, tpm_state: state });
  assert.match(withState({ tpm: 'yes' }), /^the TPM keeps its contents.*recovery key.*$/);
  assert.match(withState({ uefi: 'false', tpm: 'false' }), /changes to a BIOS.*\n.*TPM are lost/);
});

test('what needs a higher feature level is left out and named', () => {
  const machine = plainMachine({ disks: disksOn('mptsas1068', 2), boot_disk: 1, smbios_uuid });
  const named = hardwareLosses(machine, keptParams(machine, 5), { disks: [] }).join('\n');
  assert.match(named, /disk_type=sata\nthe SMBIOS UUID changes.*\n.*disk 0 instead of disk 1/);
});
