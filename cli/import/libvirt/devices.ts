/** Reads the devices that a libvirt domain has from its host. This module does no I/O. */

import type { PassedDevice } from '../../ovf/descriptor.ts';
import type { Element } from '../../ovf/xml.ts';
import { all, has, value } from './elements.ts';

/** As in C, a number is hexadecimal after `0x`, and octal after `0`. A missing one is 0. */
function hex(device: Element, path: string, digits: number): string {
  const text = value(device, `source/${path}`) ?? '0';
  return Number(text.replace(/^0(?=\d)/, '0o'))
    .toString(16)
    .padStart(digits, '0');
}

function nameOf(device: Element, type: string | undefined): string | undefined {
  const part = (name: string, digits: number): string => hex(device, `address@${name}`, digits);
  if (type === 'pci' && has(device, 'source/address'))
    return `${part('domain', 4)}:${part('bus', 2)}:${part('slot', 2)}.${part('function', 1)}`;
  if (type === 'usb' && has(device, 'source/vendor'))
    return `${hex(device, 'vendor@id', 4)}:${hex(device, 'product@id', 4)}`;
  // The number of a USB device changes each time it is plugged in, so only a port names it.
  const port = type === 'usb' && value(device, 'source/address@port');
  if (port) return `usb-${Number(value(device, 'source/address@bus'))}-${port}`;
  return value(device, 'source/address@uuid') ?? value(device, 'source/adapter@name');
}

/** libvirt has no keys, so the devices are called `hostdev0`, `hostdev1` and so on. */
export function passedDevices(domain: Element): readonly PassedDevice[] {
  return all(domain, 'devices/hostdev').map((device, at) => {
    const type = value(device, '@type');
    return {
      key: `hostdev${at}`,
      kind: type === 'pci' || type === 'usb' ? type : 'other',
      name: nameOf(device, type)?.slice(0, 128) ?? null,
      settings: [
        ...(has(device, 'rom') ? ['rom'] : []),
        ...(has(device, 'boot') ? ['its place in the boot order'] : []),
      ],
    };
  });
}
