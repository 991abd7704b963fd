/** Parses the virtual machines of an OVF descriptor of version 0.9, 1.x or 2.0. This module does no I/O. */

import { bytes_per_mib } from '../../src/text/quantities.ts';
import {
  busOf,
  type DiskBus,
  hasSecureBoot,
  hasTpm,
  type Item,
  leftOut,
  ofType,
  resource,
  vmwareSetting,
} from './hardware.ts';
import { attribute, children, childText, descendants, type Element, OvfError, parseXml } from './xml.ts';

export interface OvfFile {
  /** The file's path, relative to the descriptor. */
  readonly href: string;
  /** Whether the file may be stored in numbered chunks. */
  readonly chunked: boolean;
}

export interface OvfDisk {
  /** Null if the descriptor gives no capacity. The size then comes from the image file. */
  readonly size_bytes: number | null;
  /** The image file, or null for an empty disk. */
  readonly file: OvfFile | null;
  readonly bus: DiskBus;
}

export interface OvfNic {
  readonly model: string | null;
  /** The name of its bridge, network or port group. */
  readonly network: string | null;
  /** In lower case, with colons. */
  readonly mac?: string;
  /** The VLAN of its untagged frames. */
  readonly vlan?: number;
  /** The VLANs whose frames the guest sees with their tags. */
  readonly trunks?: readonly number[];
  /** True if its virtual cable is unplugged. */
  readonly is_disconnected?: boolean;
}

/** A device that a guest has from its host. */
export interface PassedDevice {
  /** Its entry in the configuration, such as `hostpci0`. */
  readonly key: string;
  /** `other` is a mediated or SCSI device, for example, which no device pool can hold. */
  readonly kind: 'pci' | 'usb' | 'other';
  /** Its address, its USB IDs or the name of its mapping, or null if the configuration has none of them. */
  readonly name: string | null;
  /** Its settings that are not imported. */
  readonly settings: readonly string[];
}

export interface OvfMachine {
  readonly name: string;
  readonly description: string;
  readonly vcpus: number;
  readonly memory_mib: number;
  readonly firmware: 'bios' | 'efi';
  readonly secure_boot: boolean;
  readonly tpm: boolean;
  readonly is_windows: boolean;
  readonly disks: readonly OvfDisk[];
  readonly nics: readonly OvfNic[];
  readonly passed_devices?: readonly PassedDevice[];
  /** The SMBIOS system UUID in lower case, as the guest reads it. */
  readonly smbios_uuid?: string;
  /** Its product equals `vcpus`. */
  readonly topology?: { readonly sockets: number; readonly cores: number; readonly threads: number };
  readonly chipset?: 'pc' | 'q35';
  /** The index of the disk from which it boots, if that is not the first one. */
  readonly boot_disk?: number;
  /** True if the hardware clock has the local time instead of UTC. */
  readonly has_local_time?: boolean;
  /** True if it has a channel for the QEMU guest agent. */
  readonly has_guest_agent?: boolean;
  /** Descriptions of the features in the descriptor that are not imported. */
  readonly left_out: readonly string[];
}

const named_units: Readonly<Record<string, number>> = {
  k: 2 ** 10,
  m: bytes_per_mib,
  g: 2 ** 30,
  t: 2 ** 40,
};

/** Returns the number of bytes in a unit such as `byte * 2^20` or `MegaBytes`. */
function unitBytes(unit: string | undefined, fallback: number): number {
  if (!unit) return fallback;
  const text = unit.replaceAll(' ', '').toLowerCase();
  if (/^bytes?(\*\d+(\^\d+)?)*$/.test(text))
    return [...text.matchAll(/\*(\d+)(?:\^(\d+))?/g)].reduce(
      (product, [, base, power]) => product * Number(base) ** Number(power ?? 1),
      1,
    );
  if (/^([kmgt]i?b|(kilo|mega|giga|tera)bytes?)$/.test(text)) return named_units[text.charAt(0)]!;
  throw new OvfError(`it has the unknown unit ${JSON.stringify(unit)}`);
}

function amount(what: string, text: string | undefined, unit = 1): number {
  const value = Math.ceil(Number(text) * unit);
  if (/^\d+(\.\d+)?$/.test(text ?? '') && Number.isSafeInteger(value) && value > 0) return value;
  throw new OvfError(
    `${what} is ${text === undefined ? 'missing' : `${JSON.stringify(text)}: expected a positive number`}`,
  );
}

/**
 * A deployment option is one of the sizes that a package offers. Returns the ID of the wanted option, or else
 * of the default one. Returns null if the descriptor has none.
 */
function chooseOption(envelope: Element, wanted: string | undefined): string | null {
  const options = children(children(envelope, 'DeploymentOptionSection')[0], 'Configuration');
  const ids = options.map((option) => attribute(option, 'id'));
  if (wanted === undefined)
    return (
      attribute(
        options.find((option) => /^(true|1)$/.test(attribute(option, 'default') ?? '')) ?? options[0],
        'id',
      ) ?? null
    );
  if (ids.includes(wanted)) return wanted;
  throw new OvfError(
    `it has no deployment option ${JSON.stringify(wanted)}; it has ${ids.join(', ') || 'none'}`,
  );
}

function isFor(element: Element, option: string | null): boolean {
  return (
    attribute(element, 'configuration')
      ?.split(/\s+/)
      .includes(option ?? '') ?? true
  );
}

const item_kinds = ['Item', 'StorageItem', 'EthernetPortItem'];

/**
 * Returns the hardware items of a virtual machine. If an item is specific to the chosen deployment option,
 * its fields override those of the general item with the same ID.
 */
function itemsOf(system: Element, option: string | null): readonly Item[] {
  const by_id = new Map<unknown, Element[]>();
  const all = children(children(system, 'VirtualHardwareSection')[0], ...item_kinds);
  const general = (item: Element): boolean => attribute(item, 'configuration') === undefined;
  for (const item of all) {
    // An item with a bound only gives the range that a user may choose from.
    if (!isFor(item, option) || /^m(in|ax)$/.test(attribute(item, 'bound') ?? '')) continue;
    const id = `${childText(item, 'ResourceType')} ${childText(item, 'InstanceID')}`;
    const same = by_id.get(id);
    if (same === undefined) by_id.set(id, [item]);
    else if (!general(item)) same.unshift(item);
    else if (!same.some(general)) same.push(item);
    // Some tools give two devices the same ID, so keep this one as a separate item.
    else by_id.set(item, [item]);
  }
  return [...by_id.values()].map(
    (layers) => (field) => layers.map((layer) => childText(layer, field)).find((text) => text !== undefined),
  );
}

/** Returns the ID from a `HostResource` of the form `ovf:/disk/ID`, `/disk/ID`, or oVirt's `GROUP/ID`. */
const resourceId = (item: Item): string | undefined => item('HostResource')?.split('/').at(-1);

function vcpusOf([cpu]: readonly Item[]): number {
  if (cpu === undefined) return 1;
  if (cpu('num_of_sockets') === undefined) return amount('the number of CPUs', cpu('VirtualQuantity'));
  const levels = ['num_of_sockets', 'cpu_per_socket', 'threads_per_cpu'];
  return levels.reduce((product, level) => product * amount(level, cpu(level) ?? '1'), 1);
}

/** Returns the firmware type. The OVF standard has no field for it, so each vendor uses its own. */
function firmwareOf(system: Element): OvfMachine['firmware'] {
  const named =
    vmwareSetting(system, 'firmware') ?? attribute(descendants(system, 'Firmware')[0], 'type') ?? '';
  return /^efi/i.test(named) || /^[23]$/.test(childText(system, 'BiosType') ?? '') ? 'efi' : 'bios';
}

function isWindows(system: Element): boolean {
  const [os] = children(system, 'OperatingSystemSection');
  return [attribute(os, 'osType'), childText(os, 'Description'), childText(os, 'OSType')].some((text) =>
    /^win|windows/i.test(text ?? ''),
  );
}

class Descriptor {
  readonly #envelope: Element;
  readonly #option: string | null;
  readonly #disks: readonly Element[];

  constructor(envelope: Element, wanted_option: string | undefined) {
    this.#envelope = envelope;
    this.#option = chooseOption(envelope, wanted_option);
    this.#disks = children(children(envelope, 'DiskSection')[0], 'Disk');
  }

  machine(system: Element, is_only: boolean): OvfMachine {
    const items = itemsOf(system, this.#option);
    const [memory] = ofType(items, resource.memory);
    const memory_bytes = amount(
      'the memory size',
      memory?.('VirtualQuantity'),
      unitBytes(memory?.('AllocationUnits'), bytes_per_mib),
    );
    return {
      name: childText(system, 'Name') ?? attribute(system, 'id') ?? '',
      description: childText(children(system, 'AnnotationSection')[0], 'Annotation') ?? '',
      vcpus: vcpusOf(ofType(items, resource.cpu)),
      memory_mib: Math.ceil(memory_bytes / bytes_per_mib),
      firmware: firmwareOf(system),
      secure_boot: firmwareOf(system) === 'efi' && hasSecureBoot(system),
      tpm: hasTpm(system, items),
      is_windows: isWindows(system),
      disks: this.#disksOf(system, items, is_only),
      nics: ofType(items, resource.nic).map((nic) => ({
        model: nic('ResourceSubType') ?? null,
        network: nic('Connection') ?? null,
      })),
      left_out: [
        ...ofType(items, resource.cd, resource.dvd).flatMap((drive) =>
          drive('HostResource')?.includes('/file/')
            ? `the CD-ROM ${this.#file(resourceId(drive)).href} (see skein instance modify --iso)`
            : [],
        ),
        ...leftOut(this.#envelope, system, items),
      ],
    };
  }

  /**
   * Returns a disk for each drive, in order. If this is the package's only machine, it also gets the disks
   * that no drive of any deployment option refers to, so that no disk is lost.
   */
  #disksOf(system: Element, items: readonly Item[], is_only: boolean): readonly OvfDisk[] {
    const idOf = (disk: Element) => attribute(disk, 'diskId')?.split('/').at(-1);
    const seen = new Set<Element>();
    const attached = ofType(items, resource.disk, resource.logical_disk).flatMap((drive): OvfDisk | [] => {
      const bus = busOf(drive, items);
      if (drive('HostResource') === undefined && drive('VirtualQuantity') !== undefined) {
        const unit = unitBytes(drive('VirtualQuantityUnits') ?? drive('AllocationUnits'), 1);
        return {
          size_bytes: amount('the capacity of a disk', drive('VirtualQuantity'), unit),
          file: null,
          bus,
        };
      }
      const disk = this.#disks.find((each) => idOf(each) === resourceId(drive));
      if (disk === undefined)
        throw new OvfError(`it does not describe the disk ${JSON.stringify(drive('HostResource') ?? '')}`);
      // Several drives may share a blank disk, which only gives a size. A disk with contents is imported only
      // once, because two copies would have the same file system IDs.
      if (seen.has(disk) && attribute(disk, 'fileRef')) return [];
      seen.add(disk);
      return this.#disk(disk, bus);
    });
    const of_sizes = children(children(system, 'VirtualHardwareSection')[0], ...item_kinds).map(
      (item): Item =>
        (field) =>
          childText(item, field),
    );
    const named = new Set(ofType(of_sizes, resource.disk, resource.logical_disk).map(resourceId));
    const unnamed = this.#disks.filter(
      (disk) => is_only && !named.has(idOf(disk)) && isFor(disk, this.#option),
    );
    return [...attached, ...unnamed.map((disk) => this.#disk(disk, null))];
  }

  #disk(disk: Element, bus: DiskBus): OvfDisk {
    if (attribute(disk, 'parentRef'))
      throw new OvfError('it has a disk that only holds the changes to another one');
    const file = attribute(disk, 'fileRef') ? this.#file(attribute(disk, 'fileRef')) : null;
    const capacity = this.#withProperty(attribute(disk, 'capacity'));
    const unit = unitBytes(attribute(disk, 'capacityAllocationUnits'), 1);
    const size_bytes =
      capacity === undefined && file !== null ? null : amount('the capacity of a disk', capacity, unit);
    return { size_bytes, file, bus };
  }

  #withProperty(text: string | undefined): string | undefined {
    const key = /^\$\{(.+)\}$/.exec(text ?? '')?.[1];
    if (key === undefined) return text;
    const property = descendants(this.#envelope, 'Property').find((each) => attribute(each, 'key') === key);
    const chosen = children(property, 'Value').find((value) => isFor(value, this.#option));
    return attribute(chosen ?? property, 'value') ?? text;
  }

  #file(id: string | undefined): OvfFile {
    const files = children(children(this.#envelope, 'References')[0], 'File');
    // In its output for oVirt, virt-v2v refers to a file by its path instead of its ID.
    const file =
      files.find((each) => attribute(each, 'id') === id) ??
      files.find((each) => attribute(each, 'href') === id);
    const href = attribute(file, 'href');
    if (href === undefined) throw new OvfError(`it does not describe the file ${JSON.stringify(id)}`);
    return { href: insidePackage(href), chunked: attribute(file, 'chunkSize') !== undefined };
  }
}

/**
 * Returns the path without `./`.
 * @throws OvfError for a URL, and for a path that leads out of the package
 */
export function insidePackage(path: string): string {
  const parts = path.split('/').filter((part) => part !== '.');
  if (
    /^[a-z][a-z0-9+.-]*:|[\\\0]/i.test(path) ||
    parts.length === 0 ||
    parts.some((part) => part === '..' || part === '')
  )
    throw new OvfError(`it names the file ${JSON.stringify(path)}, which is outside the package`);
  return parts.join('/');
}

/**
 * Parses a descriptor, and returns its virtual machines.
 * @param option the ID of a deployment option, or undefined for the default one
 * @throws OvfError if the descriptor is invalid or unsupported
 */
export function readDescriptor(text: string, option?: string): readonly OvfMachine[] {
  const envelope = parseXml(text);
  if (envelope.localName !== 'Envelope') throw new OvfError('it is not an OVF descriptor');
  const systems = descendants(envelope, 'VirtualSystem');
  if (systems.length === 0) throw new OvfError('it describes no virtual machine');
  const descriptor = new Descriptor(envelope, option);
  return systems.map((system) => descriptor.machine(system, systems.length === 1));
}
