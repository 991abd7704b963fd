/** Reads the values of KVM parameters that both the checks and the driver need to understand. */
import type { Params } from '../model.ts';
import { postcopy_capability } from './common-parameters.ts';

/** The parameters that name a CD-ROM image. */
export const cdrom_images = ['cdrom_image_path', 'cdrom2_image_path'] as const;

/**
 * Whether the value is an HTTP or FTP URL. A URL with a user name or password is rejected, because everyone
 * with read access can see parameters.
 */
export const isUrl = (value: unknown): boolean =>
  /^(http|ftp)s?:\/\/[^\s\0/@]+\/[^\s\0]+$/.test(String(value));

/** Whether QEMU is started without privileges, in a root directory of its own. */
export const isSandboxed = (params: Params): boolean => params['sandbox'] === true;

/**
 * Whether QEMU starts as root and changes its user itself. That clears its parent-death signal, so QEMU would
 * survive the process that supervises it.
 */
export const changesUser = (params: Params): boolean =>
  !isSandboxed(params) && (params['security_model'] === 'user' || params['security_model'] === 'pool');

/** Whether QEMU changes its root directory itself. In the sandbox, `use_chroot` has nothing to add. */
export const changesRoot = (params: Params): boolean => !isSandboxed(params) && params['use_chroot'] === true;

/** Whether QEMU loses access to the host's files after it has started. */
export const isConfined = (params: Params): boolean => changesUser(params) || changesRoot(params);

/**
 * The default of `migration_downtime`. A migration raises the allowed downtime automatically only if the
 * parameter has this value.
 */
export const default_downtime_ms = 30;

/** QEMU's migration capabilities that `migration_caps` may name. */
export const send_capabilities: readonly string[] = [
  'auto-converge',
  'xbzrle',
  postcopy_capability,
  'return-path',
  'validate-uuid',
  'events',
  'late-block-activate',
  'zero-blocks',
  'rdma-pin-all',
  'multifd',
];

/**
 * The QEMU devices for each value of `soundhw`. The last device of each list is the one that outputs the
 * sound.
 */
export const sound_cards: Readonly<Record<string, readonly string[]>> = {
  ac97: ['AC97'],
  es1370: ['ES1370'],
  hda: ['intel-hda', 'hda-duplex'],
  sb16: ['sb16'],
  adlib: ['adlib'],
  gus: ['gus'],
  cs4231a: ['cs4231a'],
  // The PC speaker needs no device, because it is built into the machine.
  pcspk: [],
};

/** The cards that a `soundhw` names, each once. */
export const soundCards = (list: string): readonly string[] =>
  list === 'all' ? Object.keys(sound_cards) : [...new Set(list.match(/[^ ,]+/g))];

const emulated_usb = new Map([
  ['mouse', 'usb-mouse'],
  ['tablet', 'usb-tablet'],
  ['keyboard', 'usb-kbd'],
  ['wacom-tablet', 'usb-wacom-tablet'],
]);

/** QEMU's device for each item of `usb_devices`; null for an invalid item. */
export function usbDevices(list: string): readonly (string | null)[] {
  return (list.match(/[^ ,]+/g) ?? []).map((item) => {
    const id = /^(?:host:)?([0-9a-f]{4}):([0-9a-f]{4})$/i.exec(item);
    if (id) return `usb-host,vendorid=0x${id[1]},productid=0x${id[2]}`;
    const place = /^host:0*([1-9]\d{0,2})\.0*([1-9]\d{0,2})$/.exec(item);
    return place ? `usb-host,hostbus=${place[1]},hostaddr=${place[2]}` : (emulated_usb.get(item) ?? null);
  });
}

/** Whether the machine type has a PCI bus. */
export const isPc = (params: Readonly<Record<string, unknown>>): boolean =>
  /^(pc|q35)/.test(String(params['machine_version'] || 'pc'));
