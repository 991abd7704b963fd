/** Translates the XML of a libvirt domain. This module does no I/O. */

import { bytes_per_mib } from '../../../src/text/quantities.ts';
import type { OvfMachine } from '../../ovf/descriptor.ts';
import type { Element } from '../../ovf/xml.ts';
import { ImportError } from '../types.ts';
import { passedDevices } from './devices.ts';
import { type DomainDisk, readDisks } from './disks.ts';
import { all, has, quoted, value, wholeNumber } from './elements.ts';
import { agent_channel, leftOut } from './left-out.ts';
import { type Networks, readNics } from './nics.ts';
import { checkDomain } from './refusals.ts';

export interface Domain {
  /** Its `secure_boot` holds for a new variable store. If the guest has a store, that one decides. */
  readonly machine: OvfMachine;
  readonly disks: readonly DomainDisk[];
  readonly supports_secure_boot: boolean;
  readonly nvram: { readonly path: string; readonly format: string } | null;
  /** Null unless it has a TPM whose state could be kept. */
  readonly tpm_path: string | null;
}

/** Where libvirt keeps the files for which the XML has no path. */
export interface Directories {
  readonly nvram: string;
  readonly swtpm: string;
}

export const system_directories: Directories = {
  nvram: '/var/lib/libvirt/qemu/nvram',
  swtpm: '/var/lib/libvirt/swtpm',
};

const max_vcpus = 4_096;
const max_memory_bytes = 2 ** 46;
/** The distributions use these words in the names of their firmware files for Secure Boot. */
const secure_file = /(secboot|secure|snakeoil|[.-](ms|suse|opensuse)[.-])[^/]{0,64}$/;

function mebibytes(element: Element | undefined, text: string | undefined): number {
  const unit = value(element, '@unit') ?? 'KiB';
  const found = /^(?:b|bytes?|([kmgt])(b|ib)?)$/.exec(unit.toLowerCase());
  if (found === null) throw new ImportError(`its memory has the unknown unit ${quoted(unit)}`);
  const bytes = (found[2] === 'b' ? 1_000 : 1_024) ** 'bkmgt'.indexOf(found[1] ?? 'b');
  return Math.ceil(
    (wholeNumber('its memory', text, 1, Math.floor(max_memory_bytes / bytes)) * bytes) / bytes_per_mib,
  );
}

const sizeAt = (parent: Element, path: string): number =>
  mebibytes(all(parent, path)[0], value(parent, path));

function memoryOf(domain: Element): number {
  const cells = all(domain, 'cpu/numa/cell').map((cell) => mebibytes(cell, value(cell, '@memory')));
  if (cells.length === 0) return sizeAt(domain, 'memory');
  // With NUMA cells, libvirt computes the total itself.
  const modules = all(domain, 'devices/memory').map((each) => sizeAt(each, 'target/size'));
  return [...cells, ...modules].reduce((sum, size) => sum + size);
}

function balloonOf(domain: Element, memory_mib: number): readonly string[] {
  const current_mib =
    Number(value(domain, 'currentMemory')) > 0 ? sizeAt(domain, 'currentMemory') : memory_mib;
  return current_mib < memory_mib ? [`the balloon that reduces its memory to ${current_mib} MiB`] : [];
}

function processorsOf(domain: Element): Pick<OvfMachine, 'vcpus' | 'topology'> {
  const count = (what: string, text = '1'): number =>
    wholeNumber(`its number of ${what}`, text, 1, max_vcpus);
  const part = (name: string): number => count(name, value(domain, `cpu/topology@${name}`));
  const vcpus = count('vCPUs', value(domain, 'vcpu@current') ?? value(domain, 'vcpu'));
  if (!has(domain, 'cpu/topology')) return { vcpus };
  const threads = part('threads');
  // The topology is that of the maximum, and the vCPUs that are online fill it from the first socket.
  const cores = Math.min(part('dies') * part('clusters') * part('cores'), vcpus / threads);
  const topology = { sockets: vcpus / cores / threads, cores, threads };
  return { vcpus, ...(Object.values(topology).every(Number.isInteger) && { topology }) };
}

function uuidOf(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const digits = text.replace(/[-\s]/g, '').toLowerCase();
  if (!/^[\da-f]{32}$/.test(digits)) throw new ImportError(`it has the invalid UUID ${quoted(text)}`);
  return digits.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

function firmwareOf(domain: Element): { is_efi: boolean; supports_secure_boot: boolean; has_keys: boolean } {
  const feature = (name: string): string | undefined =>
    value(
      all(domain, 'os/firmware/feature').find((each) => value(each, '@name') === name),
      '@enabled',
    );
  const loader = value(domain, 'os/loader') ?? '';
  const is_efi =
    value(domain, 'os@firmware') === 'efi' ||
    value(domain, 'os/loader@type') === 'pflash' ||
    /ovmf|edk2/i.test(loader);
  const secure = feature('secure-boot') ?? value(domain, 'os/loader@secure');
  // Without a path, libvirt chooses the firmware at each start, and prefers Secure Boot where Q35 allows it.
  const is_capable = loader === '' ? secure !== 'no' && isQ35(domain) : secure_file.test(loader);
  const template = value(domain, 'os/nvram@template') ?? '';
  return {
    is_efi,
    supports_secure_boot: is_efi && (secure === 'yes' || is_capable),
    has_keys: feature('enrolled-keys') === 'yes' || secure_file.test(template) || loader.endsWith('.ms.fd'),
  };
}

const isQ35 = (domain: Element): boolean => /q35/.test(value(domain, 'os/type@machine') ?? '');

function nvramOf(domain: Element, usual_path: string): Domain['nvram'] {
  const [nvram] = all(domain, 'os/nvram');
  const is_stateless =
    value(domain, 'os/loader@stateless') === 'yes' || value(domain, 'os/loader@type') === 'rom';
  if (is_stateless || value(nvram, '@type') === 'network' || has(nvram, 'source/encryption')) return null;
  return {
    path: value(nvram, 'source@file') ?? value(nvram, 'source@dev') ?? value(nvram, '') ?? usual_path,
    format: value(nvram, '@format') ?? 'raw',
  };
}

function tpmPath(domain: Element, usual_dir: string | undefined): string | null {
  const [backend] = all(domain, 'devices/tpm/backend');
  if (
    value(backend, '@type') !== 'emulator' ||
    value(backend, '@version') === '1.2' ||
    has(backend, 'encryption')
  )
    return null;
  const path = value(backend, 'source@path') ?? usual_dir;
  if (path === undefined) return null;
  return value(backend, 'source@type') === 'file' ? path : `${path}/tpm2-00.permall`;
}

function isWindows(domain: Element): boolean {
  const system = value(domain, 'metadata/libosinfo/os@id');
  return system === undefined ? has(domain, 'features/hyperv') : system.includes('microsoft.com/win');
}

export function nameOf(domain: Element): string {
  const name = value(domain, 'name') ?? '';
  if (/^[^/\p{Cc}]{1,255}$/u.test(name)) return name;
  throw new ImportError(name === '' ? 'it has no name' : `it has the invalid name ${quoted(name)}`);
}

/** @throws ImportError if the domain is invalid or cannot be imported */
export function translateDomain(
  domain: Element,
  networks: Networks = new Map(),
  directories: Directories = system_directories,
): Domain {
  checkDomain(domain);
  const name = nameOf(domain);
  const entry = all(domain, 'sysinfo/system/entry').find((each) => value(each, '@name') === 'uuid');
  const uuid = uuidOf(value(domain, 'uuid') ?? value(entry, ''));
  const smbios_uuid = uuidOf(value(domain, 'hwuuid')) ?? uuid;
  const { disks, boot_disk } = readDisks(domain);
  const { is_efi, supports_secure_boot, has_keys } = firmwareOf(domain);
  const memory_mib = memoryOf(domain);
  const processors = processorsOf(domain);
  const loses_topology = has(domain, 'cpu/topology') && processors.topology === undefined;
  const clock = value(domain, 'clock@basis') ?? value(domain, 'clock@offset');
  const passed_devices = passedDevices(domain);
  const machine: OvfMachine = {
    name,
    description: value(domain, 'description') ?? value(domain, 'title') ?? '',
    ...processors,
    memory_mib,
    firmware: is_efi ? 'efi' : 'bios',
    secure_boot: supports_secure_boot && has_keys,
    tpm: has(domain, 'devices/tpm'),
    is_windows: isWindows(domain),
    disks: disks.map(({ bus }) => ({ size_bytes: null, file: null, bus })),
    nics: readNics(domain, networks),
    ...(passed_devices.length > 0 && { passed_devices }),
    ...(smbios_uuid && { smbios_uuid }),
    chipset: isQ35(domain) ? 'q35' : 'pc',
    ...(boot_disk > 0 && { boot_disk }),
    has_local_time: clock === 'localtime' || clock === 'timezone',
    has_guest_agent: all(domain, 'devices/channel').some(
      (each) => value(each, 'target@name') === agent_channel,
    ),
    left_out: [
      ...leftOut(domain, networks),
      ...balloonOf(domain, memory_mib),
      ...(loses_topology ? ['the CPU topology, which does not fit its number of vCPUs'] : []),
    ],
  };
  return {
    machine,
    disks,
    supports_secure_boot,
    nvram: is_efi ? nvramOf(domain, `${directories.nvram}/${name}_VARS.fd`) : null,
    tpm_path: tpmPath(domain, uuid && `${directories.swtpm}/${uuid}/tpm2`),
  };
}
