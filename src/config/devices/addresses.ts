/** The addresses of a host's devices, as administrators write them. */

export type DeviceKind = 'pci' | 'usb';

const pci_address = /^[0-9a-f]{4,8}:[0-9a-f]{2}:[01][0-9a-f]\.[0-7]$/;
/** The bus, and the port on each hub up to the device. */
const usb_address = /^usb-\d{1,3}-\d{1,3}(\.\d{1,3}){0,6}$/;

export const isDeviceAddress = (text: string): boolean => pci_address.test(text) || usb_address.test(text);

export const kindOf = (address: string): DeviceKind => (address.startsWith('usb-') ? 'usb' : 'pci');

/** Returns null unless the text is an address. `lspci` leaves out the first PCI domain, so that is added. */
export function readAddress(text: string): string | null {
  return [text.toLowerCase(), `0000:${text.toLowerCase()}`].find(isDeviceAddress) ?? null;
}

export const device_syntax = 'NODE:ADDRESS, such as n1:0000:41:00.0 or n1:usb-1-2';

/** Splits `NODE:ADDRESS`. Returns null if the text has another form. */
export function readDeviceName(text: string): { readonly node: string; readonly address: string } | null {
  const [, node = '', rest = ''] = /^([^:]+):(.+)$/.exec(text) ?? [];
  const address = readAddress(rest);
  return address === null || isDeviceAddress(text.toLowerCase()) ? null : { node, address };
}
