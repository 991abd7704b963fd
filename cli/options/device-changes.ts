/**
 * Parses `--disk` and `--net` of `instance modify`, in Ganeti's syntax: `add:size=1g`, `1:add,size=1g`,
 * `0:remove`, `0:modify,mode=ro` or `0:mode=ro`. In place of an index, a device can be given by name, by
 * UUID, or as -1 for the last one.
 */
import { usageError } from '../runtime/exit-status.ts';
import { type KeyValue, missingIndex, parseIdentKeyValues } from './key-values.ts';
import { parseSize } from './sizes.ts';

type Change = readonly [verb: string, which: number | string, fields: Readonly<Record<string, unknown>>];

const verbs = ['add', 'remove', 'modify', 'attach', 'detach'];

function parseChange(text: string, option: string): Change {
  const { id, values } = parseIdentKeyValues(text, option);
  if (verbs.includes(id)) return [id, -1, fieldsOf(values, option)];
  if (id.includes('=')) throw missingIndex(text, option, 'add');
  const which = /^-?\d+$/.test(id) ? Number(id) : id;
  const [verb, ...more] = verbs.filter((each) => values[each] === true);
  if (more.length > 0)
    throw usageError(`${option}: "${text}" has both ${verb} and ${more[0]}`, `${option} ${id}:${verb},…`);
  const { [verb ?? '']: _verb, ...fields } = values;
  if (verb === undefined && Object.keys(fields).length === 0)
    throw usageError(`${option}: "${text}" changes nothing`, `${option} ${id}:remove, or ${id}:key=value`);
  return [verb ?? 'modify', which, fieldsOf(fields, option)];
}

function fieldsOf(values: Readonly<Record<string, KeyValue>>, option: string): Change[2] {
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [
      key,
      key === 'size' && typeof value === 'string' ? parseSize(value, option) : value,
    ]),
  );
}

/**
 * Parses all values of one option into the changes that the opcode takes.
 * @param option the option's name, for error messages
 */
export function parseDeviceChanges(texts: readonly string[], option: string): readonly Change[] {
  return texts.map((text) => parseChange(text, option));
}
