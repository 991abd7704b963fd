/** Decides what becomes of the devices that a guest has from its host. This module does no I/O. */

import { max_devices } from '../commands/node/free-devices.ts';
import type { PassedDevice } from '../ovf/descriptor.ts';
import { usageError } from '../runtime/exit-status.ts';
import { ImportError } from './types.ts';

/** An entry of `skein_devices`. */
export interface DeviceRequest {
  readonly pool: string;
  readonly address?: string;
}

export interface MappedDevice {
  /** The functions of one card, or one USB device. */
  readonly sources: readonly PassedDevice[];
  /** Null if it is left out. */
  readonly request: DeviceRequest | null;
}

const devices_level = 7;
const target_pattern =
  /^([a-z\d][\w.-]*)(?::((?:[^:\s]+:)?(?:(?:[\da-f]{4,8}:)?[\da-f]{2}:[\da-f]{2}\.[0-7]|usb-[\d.-]+)))?$/i;

/** Gives all spellings of a PCI address, a USB port or USB IDs one form. `lspci` omits the first domain. */
export function deviceName(text: string): string {
  const name = text.trim().toLowerCase();
  if (/^[\da-f]{2}:[\da-f]{2}(\.[0-7])?$/.test(name)) return `0000:${name}`;
  if (/^\d+-[\d.]+$/.test(name)) return `usb-${name}`;
  return name.replace(/^(?:0x)?([\da-f]{4}):(?:0x)?([\da-f]{4})$/, '$1:$2');
}

export function deviceMap(given: readonly string[] = []): ReadonlyMap<string, DeviceRequest | null> {
  const map = new Map<string, DeviceRequest | null>();
  for (const pair of given.flatMap((text) => text.split(','))) {
    const [, from, to = ''] = /^([^=]+)=([^=]+)$/.exec(pair.trim()) ?? [];
    const [, pool, address] = target_pattern.exec(to) ?? [];
    if (from === undefined || pool === undefined || (pool === 'none' && address !== undefined))
      throw usageError(
        `--device-map ${pair}: expected DEVICE=POOL, DEVICE=POOL:NODE:ADDRESS or DEVICE=none`,
        '--device-map 0000:41:00.0=l4',
      );
    if (map.has(deviceName(from))) throw usageError(`--device-map: ${from} is given twice`, '');
    map.set(deviceName(from), pool === 'none' ? null : { pool, ...(address && { address }) });
  }
  return map;
}

/** The PCI address without its function. */
const cardOf = ({ name }: PassedDevice): string | undefined =>
  /^([\da-f]{4,8}:[\da-f]{2}:[\da-f]{2})(\.[0-7])?$/.exec(name ?? '')?.[1];

/** The names under which `--device-map` can map a device, the most specific one first. */
export function deviceNames(device: PassedDevice): readonly string[] {
  const card = cardOf(device);
  const whole = card === undefined ? [] : [card === device.name ? `${card}.0` : card];
  return [device.key, ...(device.name === null ? [] : [deviceName(device.name)]), ...whole];
}

export const sourcesText = (sources: readonly PassedDevice[]): string =>
  sources.map(({ key, name }) => (name === null ? key : `${key} (${name})`)).join(', ');

export const mapOption = (sources: readonly PassedDevice[], target: string): string =>
  [...new Set(sources.map(({ key }) => `--device-map ${key}=${target}`))].join(' ');

function unmappedError(devices: readonly PassedDevice[]): ImportError {
  const options = new Set(devices.map((one) => mapOption([one], one.kind === 'other' ? 'none' : 'POOL')));
  return new ImportError(
    `it has passed-through devices of its host: ${sourcesText(devices)}; add ${[...options].join(' ')}`,
    'a pool from skein device pool list as POOL, or none to import the guest without that device',
  );
}

/** @throws ImportError unless the map covers every device */
export function planDevices(
  devices: readonly PassedDevice[],
  given: readonly string[] | undefined,
  feature_level: number,
): readonly MappedDevice[] {
  const map = deviceMap(given);
  const own = (device: PassedDevice) => map.get(deviceNames(device).find((name) => map.has(name)) ?? '');
  // Mediated devices share their card, but each is a device of its own.
  const cards = Map.groupBy(devices, (device) => (device.kind === 'pci' && cardOf(device)) || device);
  const unmapped: PassedDevice[] = [];
  const mapped = [...cards.values()].flatMap((card): readonly MappedDevice[] => {
    const [first] = card.toSorted((a, b) => String(a.name).localeCompare(String(b.name)));
    if (own(first!) === undefined) unmapped.push(first!);
    // The other functions follow the first one, unless they have targets of their own.
    const targetOf = (one: PassedDevice) => (own(one) === undefined ? own(first!) : own(one)) ?? null;
    return [...Map.groupBy(card, (one) => JSON.stringify(targetOf(one))).values()].map((sources) => ({
      sources,
      request: targetOf(sources[0]!),
    }));
  });
  if (unmapped.length > 0) throw unmappedError(unmapped);
  const kept = mapped.filter(({ request }) => request !== null);
  if (kept.length > max_devices)
    throw new ImportError(
      `it would have ${kept.length} devices, but an instance can have at most ${max_devices}`,
      '--device-map DEVICE=none for some of them',
    );
  for (const { sources } of kept) {
    if (sources[0]!.kind === 'other')
      throw new ImportError(
        `${sourcesText(sources)} is not a whole PCI or USB device, so it can only be left out; use ${mapOption(sources, 'none')}`,
      );
    if (feature_level < devices_level)
      throw new ImportError(
        `passing a device through needs feature level ${devices_level}, but the cluster has level ${feature_level}`,
        `upgrade all nodes, or use ${mapOption(sources, 'none')}`,
      );
  }
  return mapped;
}

export function deviceWarnings({ sources, request }: MappedDevice): readonly string[] {
  const what = sourcesText(sources);
  if (request === null) return [`not imported: the passed-through device ${what}`];
  const lost = [...new Set(sources.flatMap(({ settings }) => settings))];
  return [
    sources.length > 1 &&
      `${what} are functions of one card, so they become one device; if they are separate ports or virtual functions, add the others with skein instance modify --device`,
    lost.length > 0 && `not imported: settings of ${what}: ${lost.join(', ')}`,
  ].filter((text) => text !== false);
}
