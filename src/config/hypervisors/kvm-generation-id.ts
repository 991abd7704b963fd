/** Decides whether a KVM guest gets the device for its VM generation ID (../instances/generation-id.ts). */

import type { Params } from '../value-types.ts';

/** The firmware of the machine types before 2.5 cannot tell QEMU where the ID is, so QEMU refuses them. */
const suitable_machine = /^(pc|q35)(?!-\w+-(1\.\d|2\.[0-4])\b)/;

/**
 * The guest finds the ID through ACPI. QEMU accepts only one device, so one in `kvm_extra` has precedence.
 */
export function hasGenerationId(params: Params): boolean {
  return (
    params['vmgenid'] === true &&
    params['acpi'] !== false &&
    suitable_machine.test(String(params['machine_version'] || 'pc')) &&
    !/\bvmgenid\b/.test(String(params['kvm_extra']))
  );
}
