/**
 * Reads and validates the fields of JSON objects. Error messages start with the wording of Ganeti's htools
 * (`key 'x' not found`, `Unable to read String`), and add the value that was found and what was expected.
 */
import { InputError, quoted } from './input-error.ts';
import { known } from './names.ts';

/** A JSON object, with the prefix for error messages about it, such as `invalid data for node 'node1'`. */
export interface Fields {
  readonly where: string;
  readonly object: { readonly [key: string]: unknown };
}

export function fieldsOf(value: unknown, where: string): Fields {
  if (isObject(value)) return { where, object: value };
  throw new InputError(where, `Unable to read JSObject from ${shown(value)}`, 'an object');
}

function isObject(value: unknown): value is { readonly [key: string]: unknown } {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Reads a field with `read`, or returns undefined if the field is missing or null. */
export function optional<T>(
  fields: Fields,
  key: string,
  read: (fields: Fields, key: string) => T,
): T | undefined {
  const value = fields.object[key];
  return value === undefined || value === null ? undefined : read(fields, key);
}

export function textField(fields: Fields, key: string): string {
  const value = present(fields, key);
  return typeof value === 'string' ? value : unreadable(fields, key, 'String', value, 'a string');
}

export function flagField(fields: Fields, key: string): boolean {
  const value = present(fields, key);
  return typeof value === 'boolean' ? value : unreadable(fields, key, 'Bool', value, 'true or false');
}

/**
 * Reads an integer. Fractions are rounded, as in the htools.
 * @param least The smallest valid value.
 */
export function wholeField(fields: Fields, key: string, least: number = Number.NEGATIVE_INFINITY): number {
  const value = numberField(fields, key, 'Int', least);
  return Number.isInteger(value) ? value : Math.round(value);
}

export function numberField(fields: Fields, key: string, type: string, least: number): number {
  const value = present(fields, key);
  if (typeof value === 'number' && value >= least) return value;
  const expected = Number.isFinite(least) ? `a number from ${least}` : 'a number';
  if (typeof value !== 'number') return unreadable(fields, key, type, value, expected);
  throw new InputError(fields.where, `key '${key}': ${value} is too small`, expected);
}

export function textsField(fields: Fields, key: string): readonly string[] {
  const values = listField(fields, key);
  const wrong = values.find((value) => typeof value !== 'string');
  return wrong === undefined
    ? (values as readonly string[])
    : unreadable(fields, key, 'String', wrong, 'a list of strings');
}

/** Reads a string that must be one of `words`, the values of one of Ganeti's enumerations. */
export function wordField<T extends string>(
  fields: Fields,
  key: string,
  type: string,
  words: readonly T[],
): T {
  const text = textField(fields, key);
  const word = known(words, text);
  if (word !== undefined) return word;
  const problem = `key '${key}': Invalid string value for type ${type}: ${quoted(text)}`;
  throw new InputError(fields.where, problem, words.join(' or '));
}

export function wordsField<T extends string>(
  fields: Fields,
  key: string,
  type: string,
  words: readonly T[],
): readonly T[] {
  return textsField(fields, key).map((text) => {
    const word = known(words, text);
    if (word !== undefined) return word;
    const problem = `key '${key}': Invalid string value for type ${type}: ${quoted(text)}`;
    throw new InputError(fields.where, problem, `a list of ${words.join(' or ')}`);
  });
}

export function childField(fields: Fields, key: string): Fields {
  const value = present(fields, key);
  return isObject(value)
    ? { where: `${fields.where}: key '${key}'`, object: value }
    : unreadable(fields, key, 'JSObject', value, 'an object');
}

export function childrenField(fields: Fields, key: string): readonly Fields[] {
  return listField(fields, key).map((value, at) =>
    fieldsOf(value, `${fields.where}: key '${key}', item ${at}`),
  );
}

/**
 * Reads an object whose values are objects, and returns its entries in order.
 * @param where Returns the prefix for error messages about an entry.
 */
export function entriesField(
  fields: Fields,
  key: string,
  where: (name: string) => string,
): readonly (readonly [string, Fields])[] {
  return Object.entries(childField(fields, key).object).map(([name, value]) => [
    name,
    fieldsOf(value, where(name)),
  ]);
}

export function listField(fields: Fields, key: string): readonly unknown[] {
  const value = present(fields, key);
  return Array.isArray(value) ? value : unreadable(fields, key, 'list', value, 'a list');
}

function present(fields: Fields, key: string): unknown {
  const value = fields.object[key];
  if (value !== undefined) return value;
  const keys = Object.keys(fields.object);
  const some = keys.length > 30 ? [...keys.slice(0, 30), '...'] : keys;
  throw new InputError(
    fields.where,
    `key '${key}' not found, object contains only ${JSON.stringify(some)}`,
    `a key '${key}'`,
  );
}

function unreadable(fields: Fields, key: string, type: string, value: unknown, expected: string): never {
  throw new InputError(fields.where, `key '${key}': Unable to read ${type} from ${shown(value)}`, expected);
}

export function shown(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing';
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
}
