/** Reads the disks and NICs of a .vmx file. This module does no I/O. */

import type { OvfNic } from '../../ovf/descriptor.ts';
import { ImportError } from '../types.ts';
import { quoted, type Settings } from './settings.ts';
import { clone_hint } from './vmdk-text.ts';

export interface VmxDisk {
  /** The controller and unit, such as `scsi0:1`. */
  readonly device: string;
  readonly file_name: string;
  readonly bus: string;
}

/** The VLAN ID of each standard port group of an ESXi host. */
export type PortGroups = ReadonlyMap<string, number>;
export const all_vlans = 4_095;

const controller_kinds = ['ide', 'scsi', 'sata', 'nvme'];
const drive_pattern = /^(ide|scsi|sata|nvme)\d+:\d+$/;

const kindOf = (device: string): string => device.replace(/\d.*/, '');
const controllerOf = (device: string): string => device.replace(/:.*/, '');
const byNumber = new Intl.Collator('en', { numeric: true }).compare;

function devices(vmx: Settings, pattern: RegExp): string[] {
  const names = vmx.keys(/^[^.]+\.(present|filename)$/).map((key) => key.replace(/\..*/, ''));
  return [...new Set(names)].filter((name) => pattern.test(name)).sort(byNumber);
}

export function presentDevices(vmx: Settings, pattern: RegExp): string[] {
  return devices(vmx, pattern).filter((device) => vmx.flag(`${device}.present`));
}

/**
 * Sorts devices as the guest finds them. A slot number holds the bridge's function, the bridge and the device
 * in 3, 5 and 5 bits, so the fifth NIC, in slot 1184, comes between those in 160 and 192.
 */
function inPciOrder(vmx: Settings, names: readonly string[]): readonly string[] {
  const slot = (name: string): number => vmx.integer(`${controllerOf(name)}.pciSlotNumber`, -1, 65_535, -1);
  const rank = (number: number): number =>
    (((number >> 5) & 31) << 11) | ((number >> 10) << 5) | (number & 31);
  return names.some((name) => slot(name) < 0)
    ? names
    : names.toSorted((a, b) => rank(slot(a)) - rank(slot(b)));
}

function isCdrom(vmx: Settings, device: string): boolean {
  const name = vmx.word(`${device}.fileName`) ?? '';
  if (name.endsWith('.vmdk')) return false;
  return /cdrom/.test(vmx.word(`${device}.deviceType`) ?? '') || name.startsWith('/vmfs/devices/cdrom/');
}

function isAttached(vmx: Settings, device: string): boolean {
  return (
    vmx.flag(`${device}.present`) && vmx.flag(`${controllerOf(device)}.present`, kindOf(device) === 'ide')
  );
}

export const cdroms = (vmx: Settings): string[] =>
  presentDevices(vmx, drive_pattern).filter((each) => isCdrom(vmx, each));

export function detachedDisks(vmx: Settings): string[] {
  return devices(vmx, drive_pattern).filter(
    (each) => !isAttached(vmx, each) && !isCdrom(vmx, each) && vmx.text(`${each}.fileName`) !== undefined,
  );
}

export const isNonpersistent = (vmx: Settings, device: string): boolean =>
  /nonpersistent/.test(vmx.word(`${device}.mode`) ?? '');

function busOf(vmx: Settings, device: string): string {
  if (kindOf(device) !== 'scsi') return kindOf(device);
  const key = `${controllerOf(device)}.virtualDev`;
  const model = vmx.word(key) ?? 'buslogic';
  if (model === 'lsisas1068') return 'mptsas1068';
  if (['buslogic', 'lsilogic', 'pvscsi'].includes(model)) return model;
  throw vmx.invalid(key, 'buslogic, lsilogic, lsisas1068 or pvscsi');
}

function diskOf(vmx: Settings, device: string): VmxDisk {
  const type = vmx.word(`${device}.deviceType`) ?? 'disk';
  if (/passthru|raw|rdm/.test(type))
    throw new ImportError(`${device} is a passed-through device or a raw device mapping`, clone_hint);
  if (!type.endsWith('disk')) throw vmx.invalid(`${device}.deviceType`, 'a disk');
  for (const key of [`${device}.sharing`, `${controllerOf(device)}.sharedBus`])
    if ((vmx.word(key) ?? 'none') !== 'none')
      throw new ImportError(
        `the disk ${device} is shared with other guests (${key} is ${quoted(vmx.text(key)!)})`,
      );
  if (vmx.text(`${device}.redo`) !== undefined && !isNonpersistent(vmx, device))
    throw new ImportError(`the disk ${device} has changes in a redo log`, 'commit or discard them in VMware');
  const file_name = vmx.text(`${device}.fileName`);
  if (file_name === undefined) throw vmx.invalid(`${device}.fileName`, 'the name of a .vmdk file');
  return { device, file_name, bus: busOf(vmx, device) };
}

/**
 * Without `bios.hddOrder`, only the .nvram file says which kind of controller boots. The guess is then the
 * guest's original disk, because VMware names later disks by adding to its name.
 */
export function bootDiskOf(vmx: Settings, disks: readonly VmxDisk[]): { index: number; is_guess: boolean } {
  const indexes = new Map(disks.map(({ device }, index) => [device, index]));
  const order = vmx.word('bios.hddOrder')?.split(/[\s,]+/) ?? [];
  const named = order.find((device) => indexes.has(device));
  if (named !== undefined) return { index: indexes.get(named)!, is_guess: false };
  if (new Set(disks.map(({ device }) => kindOf(device))).size < 2) return { index: 0, is_guess: false };
  const stems = disks.map(({ file_name }) => file_name.replace(/(-\d{6})?\.vmdk$/i, ''));
  const original = stems.toSorted()[0]!;
  return {
    index: stems.every((stem) => stem.startsWith(original)) ? stems.indexOf(original) : 0,
    is_guess: true,
  };
}

export function disksOf(vmx: Settings): readonly VmxDisk[] {
  const drives = devices(vmx, drive_pattern).filter((each) => isAttached(vmx, each) && !isCdrom(vmx, each));
  return controller_kinds
    .flatMap((kind) =>
      inPciOrder(
        vmx,
        drives.filter((each) => kindOf(each) === kind),
      ),
    )
    .map((device) => diskOf(vmx, device));
}

/**
 * The types `generated` and `vpx` (assigned by vCenter) share a key. The other key may have an old address.
 */
function macOf(vmx: Settings, device: string): Pick<OvfNic, 'mac'> {
  const type = vmx.word(`${device}.addressType`) ?? (vmx.text(`${device}.address`) ? 'static' : 'generated');
  const keys = [`${device}.generatedAddress`, `${device}.address`];
  const key = (/^(static|manual)$/.test(type) ? keys.toReversed() : keys).find((each) => vmx.text(each));
  if (key === undefined) return {};
  const mac = vmx
    .word(key)!
    .split(/[:-]/)
    .map((part) => part.replace(/^.$/, '0$&'))
    .join(':');
  if (!/^[0-9a-f][02468ace](:[0-9a-f]{2}){5}$/.test(mac)) throw vmx.invalid(key, 'a unicast MAC address');
  return { mac };
}

function networkOf(vmx: Settings, device: string): string {
  const type = vmx.word(`${device}.connectionType`);
  const named = (...keys: string[]): string | undefined =>
    keys.map((key) => vmx.text(`${device}.${key}`)).find(Boolean);
  if (type === 'nat' || type === 'hostonly') return type;
  if (type === 'pvn') return named('pvnID') ?? type;
  if (type === 'custom') return named('vnet', 'networkName')?.replace(/^\/dev\//, '') ?? type;
  return named('dvs.portgroupId', 'opaqueNetwork.id', 'networkName') ?? 'bridged';
}

/** Returns 0 for a NIC without a VLAN, and undefined if its port group is unknown. */
export function vlanOf(vmx: Settings, device: string, groups: PortGroups): number | undefined {
  if (
    vmx.text(`${device}.dvs.switchId`) ??
    vmx.text(`${device}.dvs.portgroupId`) ??
    vmx.text(`${device}.opaqueNetwork.id`)
  )
    return undefined;
  const name = vmx.text(`${device}.networkName`);
  return name === undefined || /^vmnet\d+$/i.test(networkOf(vmx, device)) ? 0 : groups.get(name);
}

export const nicDevices = (vmx: Settings): readonly string[] =>
  inPciOrder(vmx, presentDevices(vmx, /^ethernet\d+$/));

export function nicOf(vmx: Settings, device: string, groups: PortGroups): OvfNic {
  const model = vmx.word(`${device}.virtualDev`) ?? 'vlance';
  if (model.includes('sriov')) throw new ImportError(`${device} is a passed-through SR-IOV device`);
  const vlan = vlanOf(vmx, device, groups) ?? 0;
  return {
    model: model === 'vlance' ? 'pcnet' : model,
    network: networkOf(vmx, device),
    ...macOf(vmx, device),
    ...(vlan > 0 && vlan < all_vlans && { vlan }),
    ...(!vmx.flag(`${device}.startConnected`, true) && { is_disconnected: true }),
  };
}
