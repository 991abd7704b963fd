/**
 * A field of a query's rows: what it is called, and how its value is found. Tables of them are all that
 * differs between resources.
 */
import type { Cell, FieldDefinition, FieldKind } from './types.ts';

/** What a getter answers of an object whose node is marked offline. */
export const offline = Symbol('offline');

export interface FieldTraits {
  /** Read from what the nodes reported last. */
  readonly live?: true;
  /** Said by another field, too: left out where everything is asked for. */
  readonly part?: true;
  /**
   * `hostname`: the first parts of a name are equal to the whole. `moment`: [seconds, microseconds] are
   * compared by seconds.
   */
  readonly compared?: 'hostname' | 'moment';
}

export interface Field<Row> extends FieldDefinition, FieldTraits {
  /** undefined: no data; null: there is none in this object; {@link offline}. */
  readonly get: (row: Row) => unknown;
}

export function field<Row>(
  name: string,
  title: string,
  kind: FieldKind,
  doc: string,
  get: (row: Row) => unknown,
  traits: FieldTraits = {},
): Field<Row> {
  return { name, title, kind, doc, get, ...traits };
}

/** The same field under another name. */
export function alias<Row>(fields: readonly Field<Row>[], name: string, of: string): Field<Row> {
  const found = fields.find((one) => one.name === of);
  if (!found) throw new Error(`alias ${name}: there is no field ${of}`);
  return { ...found, name, part: true };
}

export function cellOf(value: unknown): Cell {
  if (value === undefined) return [2, null];
  if (value === null) return [3, null];
  return value === offline ? [4, null] : [0, value];
}

interface Item {
  readonly uuid: string;
  readonly ctime: number;
  readonly mtime: number;
  readonly serial_no: number;
  readonly tags: readonly string[];
}

/** What all objects of the configuration have. `what`: `Node`. */
export function itemFields<Row>(what: string, of: (row: Row) => Item): readonly Field<Row>[] {
  return [
    field('uuid', 'UUID', 'text', `${what} UUID`, (row) => of(row).uuid),
    field('ctime', 'CTime', 'timestamp', 'Creation timestamp', (row) => of(row).ctime),
    field('mtime', 'MTime', 'timestamp', 'Modification timestamp', (row) => of(row).mtime),
    field(
      'serial_no',
      'SerialNo',
      'number',
      `${what} object serial number, incremented on each modification`,
      (row) => of(row).serial_no,
    ),
    field('tags', 'Tags', 'other', 'Tags', (row) => of(row).tags),
  ];
}

const digits = /\d+/g;

/** A text whose plain order is the one that people expect: node2 before node10. */
export function naturalKey(text: string): string {
  return text.replace(digits, (number) => number.padStart(12, '0'));
}

/** @returns the items, put in the natural order of what `nameOf` says of them */
export function naturalOrder<T>(items: readonly T[], nameOf: (item: T) => string): readonly T[] {
  return items
    .map((item) => [naturalKey(nameOf(item)), item] as const)
    .sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))
    .map(([, item]) => item);
}
