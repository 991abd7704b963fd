/**
 * Interprets the hardware that each vendor describes differently in OVF, and lists the features that an
 * import leaves out. This module does no I/O.
 */

import { attribute, childText, descendants, type Element } from './xml.ts';

/** A hardware item, as a function that returns the text of a field by its name. */
export type Item = (field: string) => string | undefined;

/**
 * `ide`, `sata`, `pvscsi`, `virtio`, `virtio-scsi`, `lsi53c895a`, `megasas`, `mptsas1068`, or the
 * descriptor's name of another controller; null if it names none.
 */
export type DiskBus = string | null;

/** The values of an item's `ResourceType`, as the DMTF's Common Information Model (CIM) defines them. */
export const resource = {
  cpu: 3,
  memory: 4,
  ide: 5,
  scsi: 6,
  nic: 10,
  cd: 15,
  dvd: 16,
  disk: 17,
  other_storage: 20,
  logical_disk: 31,
} as const;

export const ofType = (items: readonly Item[], ...types: readonly number[]): readonly Item[] =>
  items.filter((item) => types.includes(Number(item('ResourceType'))));

export function vmwareSetting(system: Element, key: string): string | undefined {
  return attribute(
    descendants(system, 'Config', 'ExtraConfig').find((each) => attribute(each, 'key') === key),
    'value',
  );
}

const isOn = (system: Element, key: string): boolean => /^(true|1)$/i.test(vmwareSetting(system, key) ?? '');

/** Returns whether Secure Boot is enabled. The first two settings are VMware's, and `BiosType` is oVirt's. */
export const hasSecureBoot = (system: Element): boolean =>
  isOn(system, 'bootOptions.efiSecureBootEnabled') ||
  isOn(system, 'uefi.secureBoot.enabled') ||
  childText(system, 'BiosType') === '3';

const isTpm = (item: Item): boolean => /tpm$/i.test(item('ResourceSubType') ?? item('Type') ?? '');

/** Returns whether the machine has a TPM. VirtualBox uses the element `TrustedPlatformModule` for it. */
export const hasTpm = (system: Element, items: readonly Item[]): boolean =>
  items.some(isTpm) ||
  descendants(system, 'TrustedPlatformModule').some((tpm) => (attribute(tpm, 'type') ?? 'None') !== 'None');

export function busOf(drive: Item, items: readonly Item[]): DiskBus {
  const controller = ofType(items, resource.ide, resource.scsi, resource.other_storage).find(
    (each) => each('InstanceID') === (drive('Parent') ?? ''),
  );
  if (controller === undefined) return null;
  if (Number(controller('ResourceType')) === resource.ide) return 'ide';
  const model = controller('ResourceSubType') ?? 'SCSI';
  if (/virtio/i.test(model)) return /virtio.?scsi/i.test(model) ? 'virtio-scsi' : 'virtio';
  if (/ahci|sata/i.test(model)) return 'sata';
  if (/lsilogic.?sas/i.test(model)) return 'mptsas1068';
  return /virtualscsi|pvscsi/i.test(model) ? 'pvscsi' : model;
}

function otherDevices(items: readonly Item[]): readonly string[] {
  const imported = ofType(items, ...Object.values(resource));
  return items
    .filter((item) => !imported.includes(item) && !isTpm(item))
    .map(
      (item) =>
        item('ElementName') ??
        item('Caption') ??
        item('ResourceSubType') ??
        item('Device') ??
        `type ${item('ResourceType')}`,
    );
}

/** What an import leaves out, each worded to follow "not imported:". */
export function leftOut(envelope: Element, system: Element, items: readonly Item[]): readonly string[] {
  const nics = ofType(items, resource.nic);
  const sizes = ofType(items, resource.cpu, resource.memory);
  const devices = otherDevices(items);
  const has = (parent: Element, ...kinds: string[]): boolean => descendants(parent, ...kinds).length > 0;
  const settings = [
    ...[
      'nestedHVEnabled',
      'cpuHotAddEnabled',
      'memoryHotAddEnabled',
      'flags.vvtdEnabled',
      'flags.vbsEnabled',
    ].filter((key) => isOn(system, key)),
    ...descendants(system, 'ExtraConfig')
      .map((each) => attribute(each, 'key'))
      .filter((key) => key !== 'firmware' && key !== 'uefi.secureBoot.enabled'),
  ];
  const candidates: readonly (readonly [boolean, string])[] = [
    [devices.length > 0, `other devices (${devices.join(', ')})`],
    [
      ofType(items, resource.cd, resource.dvd).some((drive) => !drive('HostResource')?.includes('/file/')),
      'CD-ROM drives without a file',
    ],
    [
      nics.some((nic) => nic('Address') ?? nic('MACAddress')),
      'MAC addresses (set them with --net 0:mac=ADDRESS)',
    ],
    [nics.some((nic) => nic('AutomaticAllocation') === 'false'), 'the disconnected state of a NIC'],
    [
      sizes.some((item) => Number(item('CoresPerSocket') ?? item('cpu_per_socket')) > 1),
      'the cores per socket (set them with -H cpu_cores=N)',
    ],
    [
      sizes.some((item) => Number(item('Reservation')) > 0 || Number(item('Limit')) > 0),
      'reservations and limits of CPU and memory',
    ],
    [has(system, 'BootOrderSection', 'BootDeviceSection', 'Boot'), 'the boot order'],
    [settings.length > 0, `VMware settings (${settings.join(', ')})`],
    [
      has(envelope, 'Property'),
      'OVF properties, from which the guest may expect its passwords and addresses',
    ],
    [has(envelope, 'StartupSection'), 'the start order'],
    [has(envelope, 'GanetiSection'), "Ganeti's section (ovfconverter reads it)"],
  ];
  return candidates.flatMap(([applies, what]) => (applies ? what : []));
}
