/** Translates the .vmx file of ESXi, Workstation or Fusion. This module does no I/O. */

import type { OvfMachine } from '../../ovf/descriptor.ts';
import { ImportError } from '../types.ts';
import type { Settings } from './settings.ts';
import {
  bootDiskOf,
  disksOf,
  nicDevices,
  nicOf,
  type PortGroups,
  presentDevices,
  type VmxDisk,
} from './vmx-devices.ts';
import { leftOut } from './vmx-left-out.ts';

export interface VmxGuest {
  /** Its disks have no sizes yet. */
  readonly machine: OvfMachine;
  readonly disks: readonly VmxDisk[];
}

const default_memory_mib = 32;
const max_vcpus = 4_096;
const max_memory_mib = 64 << 20;

function refuseUnsupported(vmx: Settings): void {
  // A guest with a vTPM has these keys too, but its settings stay readable, and its disks may be plain.
  if (vmx.keys(/^encryption\./).length > 0 && disksOf(vmx).length === 0)
    throw new ImportError('its configuration is encrypted', 'remove the encryption in VMware');
  if (vmx.word('guestOS')?.startsWith('arm'))
    throw new ImportError('it has the ARM architecture: expected x86');
  if (vmx.word('guestOS')?.startsWith('crx')) throw new ImportError('it is a container of vSphere');
  const [passed] = presentDevices(vmx, /^pcipassthru\d+$/);
  if (passed !== undefined)
    throw new ImportError(`${passed} is a passed-through PCI, SR-IOV or vGPU device`, 'remove it in VMware');
  const [memory] = presentDevices(vmx, /^nvdimm\d+:\d+$/);
  if (memory !== undefined) throw new ImportError(`${memory} is persistent memory, which cannot be copied`);
}

/**
 * `uuid.bios` has the bytes of the SMBIOS table. Windows always reads the first three fields as
 * little-endian. Linux does so from SMBIOS 2.6 on, and VMware went from 2.4 to 2.7 with hardware version 13.
 */
function uuidOf(vmx: Settings, is_windows: boolean): Pick<OvfMachine, 'smbios_uuid'> {
  const hex = vmx.word('uuid.bios')?.replace(/[ -]/g, '');
  if (hex === undefined) return {};
  if (!/^[0-9a-f]{32}$/.test(hex)) throw vmx.invalid('uuid.bios', '16 hexadecimal bytes');
  const bytes = Buffer.from(hex, 'hex');
  if (is_windows || vmx.flag('acpi.smbiosVersion2.7', vmx.integer('virtualHW.version', 1, 999, 1) >= 13)) {
    bytes.subarray(0, 4).swap32();
    bytes.subarray(4, 8).swap16();
  }
  return { smbios_uuid: bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-') };
}

function processorsOf(vmx: Settings): Pick<OvfMachine, 'vcpus' | 'topology'> {
  const vcpus = vmx.integer('numvcpus', 1, max_vcpus, 1);
  // vSphere 8 can choose the number at power-on, and records its choice in the cookie.
  const chosen = vmx.integer('cpuid.coresPerSocket.cookie', 0, max_vcpus, 1);
  const wanted = vmx.integer('cpuid.coresPerSocket', 0, max_vcpus, 0) || (vcpus % chosen === 0 ? chosen : 1);
  const cores = Math.min(wanted, vcpus);
  if (vcpus % cores !== 0) throw vmx.invalid('cpuid.coresPerSocket', `a divisor of its ${vcpus} CPUs`);
  return { vcpus, topology: { sockets: vcpus / cores, cores, threads: 1 } };
}

/** vSphere escapes these three characters in the names of its objects. */
export const plainName = (name: string): string =>
  name.replace(/%(25|2f|5c)/gi, (code) => decodeURIComponent(code));

/** @throws ImportError if the guest cannot be imported */
export function translateVmx(vmx: Settings, default_name: string, groups: PortGroups = new Map()): VmxGuest {
  refuseUnsupported(vmx);
  const firmware = vmx.word('firmware') ?? 'bios';
  if (firmware !== 'bios' && firmware !== 'efi') throw vmx.invalid('firmware', 'bios or efi');
  const is_windows = /^(win|longhorn|whistler|nt4)/.test(vmx.word('guestOS') ?? '');
  const disks = disksOf(vmx);
  const boot = bootDiskOf(vmx, disks);
  const machine: OvfMachine = {
    name: plainName(vmx.text('displayName') ?? default_name),
    description: vmx.text('annotation') ?? '',
    ...processorsOf(vmx),
    // A file with neither of these keys is no configuration of a guest.
    memory_mib: vmx.integer(
      'memSize',
      1,
      max_memory_mib,
      vmx.text('config.version') ? default_memory_mib : undefined,
    ),
    firmware,
    secure_boot: firmware === 'efi' && vmx.flag('uefi.secureBoot.enabled'),
    tpm: vmx.flag('vtpm.present'),
    is_windows,
    disks: disks.map(({ bus }) => ({ bus, size_bytes: null, file: null })),
    nics: nicDevices(vmx).map((device) => nicOf(vmx, device, groups)),
    ...uuidOf(vmx, is_windows),
    ...(boot.index > 0 && { boot_disk: boot.index }),
    // VMware's clock keeps the offset that the guest sets, and Windows sets it to the local time.
    has_local_time: is_windows && vmx.word('rtc.diffFromUTC') !== '0',
    left_out: leftOut(vmx, disks, groups),
  };
  return { machine, disks };
}
