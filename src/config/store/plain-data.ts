/**
 * Plain data: null, booleans, finite numbers, well-formed strings, arrays and objects of these. Only this may
 * enter the replicated state: it survives encoding unchanged, so that memory, image and snapshot hash alike
 * on every replica.
 */

import { limits } from '../limits.ts';
import { refuse, shown } from './refused.ts';

/** A copy under way: what it may still take in, and where it is; the path becomes text only for an error. */
interface Walk {
  values_left: number;
  readonly path: (string | number)[];
}

/**
 * A copy that is plain data; properties that are `undefined` are left out. Bounded in depth and size.
 * Throws `Refused` ('invalid') with the path of what is not plain.
 */
export function plainData(value: unknown, path = 'command'): unknown {
  return copied(value, { values_left: limits.command_values, path: [path] });
}

function copied(value: unknown, walk: Walk): unknown {
  walk.values_left -= 1;
  if (walk.values_left < 0) refuse('invalid', `the command holds more than ${limits.command_values} values`);
  // The first part of the path names the whole.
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

/** Longer texts are rarely equal. */
const max_interned_length = 200;
const empty_array = Object.freeze([]);
const empty_object = Object.freeze({});

/**
 * The same text, in the one copy that V8 keeps of each property name. The state repeats many texts, and a
 * decoded string may be a slice that keeps a whole message in memory.
 */
export function interned(text: string): string {
  if (text.length > max_interned_length) return text;
  const names: Record<string, null> = Object.create(null);
  names[text] = null;
  return Object.keys(names)[0]!;
}

/**
 * Freezes deeply. What is frozen already is taken to be frozen below too, so a small change in a large object
 * is cheap. To save memory, the texts and the empty objects inside it are replaced by equal ones that are
 * shared.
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
