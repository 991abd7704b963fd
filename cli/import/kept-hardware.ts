/**
 * Chooses the hardware with which an imported guest boots, and names what changes. This module does no I/O.
 */

import { rolesInUse } from '../../src/config/hypervisors/kvm-firmware.ts';
import { isQ35 } from '../../src/config/hypervisors/kvm-hotplug.ts';
import { withoutNewer } from '../../src/config/hypervisors/newer-parameters.ts';
import type { Params } from '../../src/config/model.ts';
import type { OvfMachine } from '../ovf/descriptor.ts';
import { hypervisorParams, replacedDevices } from '../ovf/machine-settings.ts';
import type { GuestContent } from './types.ts';

/** Unlike most systems, Debian installs no loader at the path that UEFI tries without a boot entry. */
const debian_loaders = '/EFI/debian/shimx64.efi:/EFI/debian/grubx64.efi';

/** QEMU computes either the cores or the sockets, so that the number of vCPUs can be changed later. */
function topologyParams({ topology }: OvfMachine): Params {
  if (topology === undefined) return { cpu_sockets: 0, cpu_cores: 0, cpu_threads: 0 };
  const { sockets, cores, threads } = topology;
  const grows_by_sockets = sockets > 1 && cores === 1;
  return {
    cpu_sockets: grows_by_sockets ? 0 : sockets,
    cpu_cores: grows_by_sockets ? cores : 0,
    cpu_threads: threads,
    // With a maximum, the topology would describe that number of vCPUs.
    max_vcpus: 0,
  };
}

/**
 * Returns the hypervisor parameters that keep the machine, whatever the cluster's defaults are. Those that
 * need a higher feature level are left out.
 */
export function keptParams(machine: OvfMachine, feature_level = Infinity): Params {
  const { firmware, is_windows, smbios_uuid, boot_disk } = machine;
  const params = {
    kernel_path: '',
    boot_order: 'disk',
    acpi: true,
    uefi: false,
    secure_boot: false,
    tpm: false,
    machine_version: machine.chipset ?? 'pc',
    // Nearly every system has drivers for these, so they replace the models that Skein lacks.
    disk_type: 'sata',
    ...(machine.nics.length > 0 && { nic_type: 'e1000' }),
    // The guest gets VNC, which cannot be combined with SPICE.
    spice_bind: '',
    ...hypervisorParams(machine, true, feature_level),
    ...topologyParams(machine),
    use_localtime: machine.has_local_time ?? false,
    use_guest_agent: machine.has_guest_agent ?? false,
    ...(is_windows && { hyperv: true }),
    ...(firmware === 'efi' && !is_windows && { uefi_loaders: debian_loaders }),
    ...(smbios_uuid && { smbios_uuid }),
    ...(boot_disk && { boot_disk }),
  };
  return withoutNewer('kvm', params, feature_level).hvparams;
}

type Candidates = readonly (readonly [applies: boolean, text: string])[];

function deviceLosses({ disks, nics, chipset, is_windows }: OvfMachine, hvparams: Params): Candidates {
  const new_chipset = isQ35(hvparams) ? 'q35' : 'pc';
  return [
    [
      new Set(disks.map(({ bus }) => bus)).size > 1,
      'all disks get one kind of controller, so names such as /dev/sdb may change; mount file systems by their UUID',
    ],
    [
      chipset !== undefined && chipset !== new_chipset,
      `the chipset ${chipset} is replaced by ${new_chipset}`,
    ],
    [
      hvparams['disk_type'] === 'ide' && new_chipset === 'q35' && chipset !== 'q35',
      'the IDE disks become SATA disks, because the chipset q35 has no IDE controller',
    ],
    [
      nics.length > 0,
      is_windows
        ? 'the NICs get other PCI addresses, so Windows may see new adapters; note its static IP addresses first'
        : 'the NICs get other PCI addresses, so interface names such as ens18 may change; first make the guest match its interfaces by MAC address',
    ],
  ];
}

function identityLosses({ smbios_uuid, boot_disk = 0 }: OvfMachine, hvparams: Params): Candidates {
  const new_boot_disk = Number(hvparams['boot_disk'] ?? 0);
  return [
    [
      smbios_uuid !== undefined && hvparams['smbios_uuid'] !== smbios_uuid,
      'the SMBIOS UUID changes, so licences that are bound to it must be activated again',
    ],
    [boot_disk !== new_boot_disk, `the guest boots from disk ${new_boot_disk} instead of disk ${boot_disk}`],
  ];
}

function firmwareLosses(machine: OvfMachine, hvparams: Params, content: GuestContent): Candidates {
  const roles = rolesInUse(hvparams);
  const has_secure_boot = roles.includes('secure_boot');
  const [had_uefi, has_uefi] = [machine.firmware === 'efi', has_secure_boot || roles.includes('uefi')];
  const keeps_variables = content.uefi_variables !== undefined;
  return [
    [
      had_uefi !== has_uefi,
      `the firmware changes to ${has_uefi ? 'UEFI' : 'a BIOS'}, so the guest may not boot`,
    ],
    [machine.secure_boot && !has_secure_boot, 'Secure Boot is turned off'],
    [
      !machine.secure_boot && has_secure_boot && keeps_variables,
      "Secure Boot is enforced only if the guest's own UEFI variables have its keys",
    ],
    [
      had_uefi && has_uefi && !keeps_variables,
      "the UEFI variables are lost, with the boot entries and any keys that you enrolled; if the guest does not boot, choose its loader in the firmware's menu",
    ],
    [
      machine.tpm,
      roles.includes('tpm') && content.tpm_state !== undefined
        ? 'the TPM keeps its contents, but it measures another firmware, so BitLocker or LUKS may ask for the recovery key; have it ready, or suspend BitLocker first'
        : 'the contents of the TPM are lost, so a disk that BitLocker or LUKS unlocks with it needs its recovery key; have it ready, or suspend BitLocker first',
    ],
  ];
}

/** `-H` leaves the values of these switches as text, which the agent reads in the same way. */
export function withSwitches(hvparams: Params): Params {
  const switches = ['uefi', 'secure_boot', 'tpm'].map((name) => [
    name,
    /^(true|yes|on|1)$/i.test(String(hvparams[name])),
  ]);
  return { ...hvparams, ...Object.fromEntries(switches) };
}

/** Returns a sentence for each part of the machine that an instance with these parameters does not keep. */
export function hardwareLosses(
  machine: OvfMachine,
  hvparams: Params,
  content: GuestContent,
): readonly string[] {
  const candidates = [
    ...deviceLosses(machine, hvparams),
    ...identityLosses(machine, hvparams),
    ...firmwareLosses(machine, withSwitches(hvparams), content),
  ];
  return [
    ...replacedDevices(machine, hvparams),
    ...candidates.flatMap(([applies, text]) => (applies ? text : [])),
  ];
}
