/** Reads the PCI and USB devices that a Proxmox guest has from its host. This module does no I/O. */

import type { PassedDevice } from '../../ovf/descriptor.ts';
import { deviceName } from '../device-map.ts';
import { numberedKeys, optionsOf, type Settings } from './config.ts';

/** These options name the device, or are what an instance has anyway. */
const kept_options = ['host', 'mapping', 'pcie', 'usb3'];

export const isSpicePort = (settings: Settings, key: string): boolean =>
  optionsOf(settings, key, 'host').get('host')?.toLowerCase() === 'spice';

export function passedDevices(settings: Settings): readonly PassedDevice[] {
  const boot_order = optionsOf(settings, 'boot', 'legacy').get('order')?.split(/[; ]/) ?? [];
  const keys = numberedKeys(settings, 'hostpci', 'usb').filter((key) => !isSpicePort(settings, key));
  return keys.flatMap((key) => {
    const options = optionsOf(settings, key, 'host');
    const bus = key.startsWith('usb') ? 'usb' : 'pci';
    const kind = options.has('mdev') ? 'other' : bus;
    const changed = [...options].filter(([name, value]) => value !== (name === 'rombar' ? '1' : '0'));
    const lost = [
      ...changed.flatMap(([name]) => (kept_options.includes(name) ? [] : name.slice(0, 40))),
      ...(boot_order.includes(key) ? ['its place in the boot order'] : []),
    ];
    // One entry can list several PCI functions.
    const hosts = (options.get('host') ?? '').split(';', 8).filter(Boolean).map(deviceName);
    const mapping = options.get('mapping');
    return (hosts.length > 0 ? hosts : [mapping]).map((name) => ({
      key,
      kind,
      name: name?.slice(0, 128) || null,
      settings: lost,
    }));
  });
}
