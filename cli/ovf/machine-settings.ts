/** Which instance a virtual machine of an OVF package becomes. Pure. */

import type { OvfMachine } from './descriptor.ts';

const most_ide_disks = 3;
const label_chars = 63;

/** A host name made from any text. */
export function instanceName({ name }: OvfMachine): string {
  const label = name
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-');
  return label.slice(0, label_chars).replace(/^-|-$/g, '') || 'imported';
}

/** Linux has virtio drivers. Windows lacks them, and so may a guest that is old enough to use IDE or PCnet. */
export function hypervisorParams({
  firmware,
  is_windows,
  disks,
  nics,
}: OvfMachine): Record<string, string | boolean> {
  const model = nics[0]?.model?.toLowerCase() ?? '';
  const nic_type = is_windows || model.includes('e1000') ? 'e1000' : model.includes('pcnet') ? 'pcnet' : null;
  const on_ide = (is_windows || disks[0]?.on_ide === true) && disks.length <= most_ide_disks;
  return {
    ...(firmware === 'efi' && { uefi: true }),
    ...(on_ide && { disk_type: 'ide' }),
    ...(nics.length > 0 && nic_type !== null && !model.includes('virtio') && { nic_type }),
    // Most appliances have no serial console.
    vnc_bind_address: '127.0.0.1',
  };
}

/** What `--dry-run --json` prints for a machine. */
export function machineReport(machine: OvfMachine, instance_name: string): object {
  const { name, vcpus, memory_mib, firmware, nics } = machine;
  const disks = machine.disks.map(({ size_bytes, file }) => ({ size_bytes, file: file?.href ?? null }));
  return {
    name,
    instance_name,
    vcpus,
    memory_mib,
    firmware,
    disks,
    nics,
    hvparams: hypervisorParams(machine),
  };
}
