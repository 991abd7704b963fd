/**
 * Parses and applies Ganeti's lists of changes to disks and NICs. A change is `[verb, which, fields]`, or in
 * the older formats `[verb, fields]` or `[which, fields]`. `which` is an index, -1 for the last device, a
 * name or a UUID. The functions are pure.
 */
import type { Params } from '../../../../config/model.ts';
import { isObject, type Param, wrongInput } from '../../../params.ts';

type Verb = 'add' | 'modify' | 'remove' | 'attach' | 'detach';
type Fields = Readonly<Record<string, unknown>>;

export interface DeviceChange {
  readonly verb: Verb;
  readonly which: number | string;
  readonly fields: Fields;
}

interface Device {
  readonly uuid: string;
  readonly name: string | null;
}

interface Changed<T> {
  readonly after: readonly T[];
  /** The changes in Ganeti's result format: pairs of the changed item and its new value. */
  readonly report: readonly (readonly [string, unknown])[];
}

const max_changes = 32;

const tuple = (...prefixItems: readonly object[]) => ({
  type: 'array',
  prefixItems,
  minItems: prefixItems.length,
  maxItems: prefixItems.length,
});

/** Whether the change gives the instance another device. */
export const gives = ({ verb }: DeviceChange): boolean => verb === 'add' || verb === 'attach';
/** Whether the change takes a device from the instance. */
export const takes = ({ verb }: DeviceChange): boolean => verb === 'remove' || verb === 'detach';

function readChange(value: unknown, verbs: readonly unknown[]): DeviceChange | undefined {
  if (!Array.isArray(value) || value.length < 2 || value.length > 3) return undefined;
  const [first, second, third] = value as readonly unknown[];
  const [verb, which, fields] =
    value.length === 3
      ? [first, second, third]
      : verbs.includes(first)
        ? [first, -1, second]
        : ['modify', first, second];
  const index = typeof which === 'string' && /^-?\d+$/.test(which) ? Number(which) : which;
  const named = typeof index === 'string' && index !== '';
  if (!verbs.includes(verb) || !isObject(fields)) return undefined;
  if (!named && !(Number.isSafeInteger(index) && Number(index) >= -1)) return undefined;
  return { verb: verb as Verb, which: index as number | string, fields };
}

/**
 * Returns the opcode parameter for a list of changes. It defaults to an empty list.
 * @param device The JSON Schema of a change's fields.
 * @param more The verbs that are allowed besides add, modify and remove.
 */
export function deviceChanges(device: object, ...more: readonly Verb[]): Param<readonly DeviceChange[]> {
  const verbs = ['add', 'modify', 'remove', ...more];
  const which = { type: ['integer', 'string'] };
  return {
    expected: `a list of at most ${max_changes} changes such as ["add", -1, {…}], ["modify", 0, {…}] or ["remove", 0, {}]; the verbs are ${verbs.join(', ')}`,
    required: false,
    fallback: [],
    schema: {
      type: 'array',
      maxItems: max_changes,
      items: { anyOf: [tuple({ enum: verbs }, which, device), tuple(which, device)] },
    },
    read(value) {
      if (!Array.isArray(value) || value.length > max_changes) return undefined;
      const changes = value.map((each) => readChange(each, verbs));
      return changes.every((change) => change !== undefined) ? changes : undefined;
    },
  };
}

/**
 * Returns the devices after all changes. As in Ganeti, the changes are applied one after the other.
 * @param kind `disk` or `nic`.
 * @throws OpError if a change refers to a device that does not exist, or if there would be too many devices.
 */
export function changeDevices<T extends Device>(
  kind: string,
  had: readonly T[],
  most: number,
  changes: readonly DeviceChange[],
  make: {
    take?(device: T, verb: Verb): void;
    add(fields: Fields, index: number, verb: Verb): { readonly device: T; readonly shown: Params };
    modify(device: T, fields: Fields, index: number): { readonly device: T; readonly shown: Params };
  },
): Changed<T> {
  const after = [...had];
  const report: (readonly [string, unknown])[] = [];
  for (const change of changes) {
    const { verb, which, fields } = change;
    if (gives(change)) {
      const index = which === -1 ? after.length : which;
      if (typeof index !== 'number' || index > after.length)
        throw wrongInput(
          `cannot add ${kind} ${which}: expected an index from 0 to ${after.length}, or -1 for the end`,
        );
      const { device, shown } = make.add(fields, index, verb);
      after.splice(index, 0, device);
      report.push([`${kind}${kind === 'nic' ? '.' : '/'}${index}`, `${verb}:${textOf(shown)}`]);
      continue;
    }
    const index = indexOf(kind, after, which);
    if (takes(change)) {
      // Fields are refused, because otherwise `remove:name=data` would silently remove the last device.
      if (Object.keys(fields).length > 0)
        throw wrongInput(
          `${kind} ${which}: ${verb} takes no settings; use --${kind === 'nic' ? 'net' : kind} NAME:${verb}`,
        );
      make.take?.(after[index]!, verb);
      after.splice(index, 1);
      report.push([`${kind}/${index}`, verb]);
      continue;
    }
    const { device, shown } = make.modify(after[index]!, fields, index);
    after[index] = device;
    for (const [key, value] of Object.entries(shown)) report.push([`${kind}.${key}/${index}`, value]);
  }
  if (after.length > most)
    throw wrongInput(
      `too many ${kind === 'nic' ? 'NICs' : 'disks'} (${after.length}): the maximum is ${most}`,
    );
  return { after, report };
}

function textOf(shown: Params): string {
  return Object.entries(shown)
    .map(([key, value]) => `${key}=${value ?? 'None'}`)
    .join(',');
}

function indexOf(kind: string, devices: readonly Device[], which: number | string): number {
  const index =
    which === -1
      ? devices.length - 1
      : typeof which === 'number'
        ? which
        : devices.findIndex(({ uuid, name }) => uuid === which || name === which);
  if (index >= 0 && index < devices.length) return index;
  const has =
    devices.length === 0
      ? 'it has none'
      : `expected an index from 0 to ${devices.length - 1}, a name or a UUID`;
  throw wrongInput(`the instance has no ${kind} ${which}: ${has}`);
}
