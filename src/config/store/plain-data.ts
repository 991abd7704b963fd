/**
 * Checks, copies and freezes plain data: null, booleans, finite numbers, well-formed strings, and arrays and
 * objects of these. Only plain data may enter the replicated state. It survives encoding unchanged, so the
 * state has the same hash on every node, whether it was computed in memory or loaded from disk or from a Raft
 * snapshot.
 */

import { limits } from '../limits.ts';
import { refuse, shown } from './refused.ts';

/**
 * The state of a running copy: how many more values it may copy, and the path to the current value. The path
 * is only formatted for an error message.
 */
interface Walk {
  values_left: number;
  readonly path: (string | number)[];
}

/**
 * Returns a copy of the value that is plain data, without the properties that are `undefined`. Its depth and
 * size are limited. Throws `Refused` ('invalid') with the path of the first value that is not plain data.
 */
export function plainData(value: unknown, path = 'command'): unknown {
  return copied(value, { values_left: limits.command_values, path: [path] });
}

function copied(value: unknown, walk: Walk): unknown {
  walk.values_left -= 1;
  if (walk.values_left < 0) refuse('invalid', `the command holds more than ${limits.command_values} values`);
  // The first element of the path is the name of the root value, so it does not count as a level.
  if (walk.path.length - 1 > limits.data_depth)
    refuse('invalid', `${pathText(walk)} is nested deeper than ${limits.data_depth} levels`);
  if (value === null || typeof value === 'boolean') return value;
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) refuse('invalid', `${pathText(walk)} is ${value}: expected a finite number`);
    // Minus zero does not survive every encoding.
    return value === 0 ? 0 : value;
  }
  if (typeof value === 'string') {
    if (!value.isWellFormed())
      refuse('invalid', `${pathText(walk)} is ${shown(value)}: expected well-formed Unicode text`);
    return value;
  }
  if (Array.isArray(value)) return Array.from(value, (item, at) => copiedAt(at, item, walk));
  if (typeof value === 'object' && isPlainObject(value)) {
    const copy: Record<string, unknown> = {};
    for (const key of Object.keys(value)) {
      if (key === '__proto__' || !key.isWellFormed())
        refuse('invalid', `${pathText(walk)} has the forbidden key ${shown(key)}`);
      const item = (value as Record<string, unknown>)[key];
      if (item !== undefined) copy[key] = copiedAt(key, item, walk);
    }
    return copy;
  }
  return refuse('invalid', `${pathText(walk)} is of type ${typeof value}: expected plain data`);
}

function copiedAt(at: string | number, item: unknown, walk: Walk): unknown {
  walk.path.push(at);
  const copy = copied(item, walk);
  walk.path.pop();
  return copy;
}

function pathText({ path: [whole, ...parts] }: Walk): string {
  return `${whole}${parts.map((part) => (typeof part === 'number' ? `[${part}]` : `.${part}`)).join('')}`;
}

function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

/** Longer strings are rarely repeated, so interning them would save little. */
const max_interned_length = 200;
const empty_array = Object.freeze([]);
const empty_object = Object.freeze({});

/**
 * Returns an equal string that is interned, by using the single copy that V8 keeps of each property name.
 * This saves memory: the state repeats many strings, and a decoded string may be a slice that keeps a whole
 * message alive.
 */
export function interned(text: string): string {
  if (text.length > max_interned_length) return text;
  const names: Record<string, null> = Object.create(null);
  names[text] = null;
  return Object.keys(names)[0]!;
}

/**
 * Freezes a value recursively. An object that is already frozen is assumed to be frozen throughout, so a
 * small change in a large object is cheap. To save memory, strings and empty objects inside the value are
 * replaced with shared equal ones.
 */
export function deepFreeze<T>(value: T): T {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return value;
  if (Array.isArray(value)) for (let at = 0; at < value.length; at++) value[at] = shared(value[at]);
  else {
    const object = value as Record<string, unknown>;
    for (const key of Object.keys(object)) object[key] = shared(object[key]);
  }
  return Object.freeze(value);
}

function shared(item: unknown): unknown {
  if (typeof item === 'string') return interned(item);
  if (typeof item !== 'object' || item === null) return item;
  deepFreeze(item);
  if (Array.isArray(item)) return item.length === 0 ? empty_array : item;
  for (const _ in item) return item;
  return Object.getPrototypeOf(item) === Object.prototype ? empty_object : item;
}
