/** Parses `--device`, which gives an instance PCI and USB devices from device pools. */
import { usageError } from '../runtime/exit-status.ts';
import { parseDeviceChanges } from './device-changes.ts';
import { parseKeyValues, parseWhole } from './key-values.ts';

function requestOf({ pool, count, address, ...unknown }: Readonly<Record<string, unknown>>): object {
  const [key] = Object.keys(unknown);
  if (key !== undefined) throw usageError(`--device: unknown key "${key}"`, 'pool, count or address');
  if (typeof pool !== 'string')
    throw usageError('--device: the pool is missing', 'pool=NAME; see skein device pool list');
  if (count !== undefined && address !== undefined)
    throw usageError('--device: count and address cannot be used together', 'one --device for each address');
  return {
    pool,
    ...(count !== undefined && { count: parseWhole(String(count), '--device count', 1) }),
    ...(address !== undefined && { address }),
  };
}

/** For a new instance, a device is `pool=l4,count=2`, or only the pool's name. */
export function parseNewDevices(texts: readonly string[]): readonly object[] {
  return texts.map((text) =>
    requestOf(
      text.includes('=') ? parseKeyValues(text.replace(/^(add|\d+):/, ''), '--device') : { pool: text },
    ),
  );
}

export function parsePassedChanges(texts: readonly string[]): readonly unknown[] {
  return parseDeviceChanges(texts, '--device').map(([verb, which, fields], at) => {
    if (verb === 'add' && which === -1) return [verb, which, requestOf(fields)];
    if (verb === 'remove' && Object.keys(fields).length === 0) return [verb, which, {}];
    throw usageError(
      `--device: "${texts[at]}" is not supported`,
      '--device add:pool=NAME or --device 0:remove',
    );
  });
}
