/** The hypervisor `kvm`: its features, and which parameters cannot be combined. */

import { isIP } from 'node:net';
import { isLocal, usesDiskGate } from '../disk-templates.ts';
import type { Params } from '../model.ts';
import { extraOptions } from './kvm-extra.ts';
import { firmwareConflicts } from './kvm-firmware.ts';
import { hotplugConflicts, hotplugForNewInstance } from './kvm-hotplug.ts';
import { kvm_parameters } from './kvm-parameters.ts';
import { needsRoot, sandboxByDefault } from './kvm-sandbox.ts';
import { diskController, mostScsiDisks } from './kvm-scsi.ts';
import {
  cdrom_images,
  changesRoot,
  changesUser,
  isConfined,
  isPc,
  isSandboxed,
  isUrl,
  usbDevices,
} from './kvm-values.ts';
import type { Conflict, GuestDevices, HypervisorTraits } from './traits.ts';

function conflict(params: Params, name: string, problem: string): Conflict {
  return { name, text: `hypervisor parameter ${name}=${JSON.stringify(params[name])} ${problem}` };
}

/** The first parameter that cannot take effect because of the others; null if there is none. */
export function kvmParameterConflict(params: Params): Conflict | null {
  const { spice_bind, spice_ip_version, vnc_bind_address: vnc, vnc_tls, vnc_x509_path } = params;
  if (spice_bind && vnc) return conflict(params, 'spice_bind', 'cannot be combined with vnc_bind_address');
  if (spice_ip_version && ![0, spice_ip_version].includes(isIP(String(spice_bind))))
    return conflict(params, 'spice_ip_version', 'does not match the address in spice_bind');
  if (vnc && params['vnc_x509_verify'] && !(vnc_tls && vnc_x509_path))
    return conflict(params, 'vnc_x509_verify', 'requires vnc_tls and vnc_x509_path');
  if (params['security_model'] === 'user' && !params['security_domain'])
    return conflict(params, 'security_model', 'requires security_domain');
  if (['multifd', 'postcopy-ram'].every((each) => String(params['migration_caps']).includes(each)))
    return conflict(params, 'migration_caps', 'may contain only one of multifd and postcopy-ram');
  const on_sata = ['disk_type', 'cdrom_disk_type'].find((name) => params[name] === 'sata');
  const needs_pci =
    on_sata ?? ['watchdog', 'virtio_rng', 'free_page_reporting'].find((name) => params[name] === true);
  if (needs_pci && !isPc(params)) return conflict(params, needs_pci, 'requires the machine type pc or q35');
  const privileged = isSandboxed(params) ? needsRoot(params) : null;
  if (privileged)
    return conflict(
      params,
      'sandbox',
      `is not possible, because ${privileged} (sandbox=false runs QEMU as root)`,
    );
  // For each new connection to the URL, QEMU needs the host's resolver and CA certificates, which a chroot
  // hides.
  const remote = cdrom_images.find((name) => isUrl(params[name]));
  if (remote && changesRoot(params))
    return conflict(params, remote, 'is a URL, which cannot be combined with use_chroot');
  // QEMU opens a host USB device whenever it is plugged in, which a confined QEMU cannot do.
  const usb = usbDevices(String(params['usb_devices'] ?? ''));
  if (isConfined(params) && usb.some((device) => device?.startsWith('usb-host')))
    return conflict(params, 'usb_devices', 'cannot be combined with use_chroot or security_model');
  return hotplugConflicts(params)[0] ?? null;
}

function diskConflicts(params: Params, disk_template: string): readonly Conflict[] {
  const found: Conflict[] = [];
  // Such a guest is unsafe after an automatic failover. The check applies even if the instance cannot fail
  // over now, because a tag or a third host can change that.
  if (changesUser(params) && !isLocal(disk_template)) {
    const why = 'a QEMU that changes its user survives its keeper and could keep running after a failover';
    found.push(
      conflict(
        params,
        'security_model',
        `requires disk template file, not ${disk_template}, or sandbox=true: ${why}`,
      ),
    );
  }
  if (!usesDiskGate(disk_template)) return found;
  const no_replica = 'cannot be used with disk template mirror: QEMU could not reach the secondary replica';
  if (changesRoot(params)) found.push(conflict(params, 'use_chroot', no_replica));
  if (extraOptions(String(params['kvm_extra'] ?? '')).some(({ name }) => name === '-chroot'))
    found.push({ name: 'kvm_extra', text: `-chroot in hypervisor parameter kvm_extra ${no_replica}` });
  return found;
}

function deviceProblem(params: Params, { disks, state_disk_count = 0 }: GuestDevices): string | null {
  const count = disks.length - state_disk_count;
  const boot_disk = Number(params['boot_disk'] ?? 0);
  if (count > 0 && boot_disk >= count)
    return `cannot boot from boot_disk=${boot_disk}, because the last disk has the index ${count - 1}`;
  // Earlier releases accepted any number of disks on the other controllers.
  const most = mostScsiDisks('mptsas1068');
  return diskController(params) === 'mptsas1068' && count > most
    ? `can have ${most} disks with scsi_controller_type=mptsas1068, not ${count}`
    : null;
}

export const kvm: HypervisorTraits = {
  help: 'QEMU with KVM, or with CPU emulation where KVM is not available',
  params: kvm_parameters,
  features: [
    'migration',
    'disk-migration',
    'capture',
    'qemu',
    'exclusive',
    'auto-balloon',
    'helper',
    'media',
    'console',
    'network',
    'filter',
    'passthrough',
  ],
  conflicts(params, disk_template) {
    const among = kvmParameterConflict(params);
    return [
      ...diskConflicts(params, disk_template),
      ...firmwareConflicts(params, disk_template),
      ...(among === null ? [] : [among]),
    ];
  },
  deviceProblem,
  forNewInstance: (params, level) => ({
    ...hotplugForNewInstance(params, level),
    // QEMU 7.2 empties the VLAN filter during a migration, and the guest then receives no tagged frames.
    ...(level >= 3 && params['virtio_net_vlan_filter'] === undefined && { virtio_net_vlan_filter: false }),
    ...(level >= 6 && params['pvpanic'] === undefined && isPc(params) && { pvpanic: true }),
  }),
  confineNewInstance: sandboxByDefault,
  // In Ganeti, an empty `cpu_type` selects QEMU's default model, which can migrate between different CPUs. In
  // Skein it selects the host's CPU.
  fromGaneti: (params) => (params['cpu_type'] === '' ? { ...params, cpu_type: 'qemu64' } : params),
};
