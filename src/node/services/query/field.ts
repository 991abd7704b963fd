/**
 * Defines query fields: the name and description of a field, and the getter that computes its value for a
 * row. Each resource is described by a table of such fields.
 */
import type { Cell, FieldDefinition, FieldKind } from './types.ts';

/** The value that a getter returns for an object whose node is marked offline. */
export const offline = Symbol('offline');

export interface FieldTraits {
  /** The value comes from the latest reports of the nodes. */
  readonly live?: true;
  /** The field is left out when all fields are requested, because it is costly or repeats another one. */
  readonly part?: true;
  /**
   * How a query's filter compares the value. With `hostname`, the leading labels of a name match the full
   * name. With `moment`, the pair [seconds, microseconds] is compared by its seconds.
   */
  readonly compared?: 'hostname' | 'moment';
}

export interface Field<Row> extends FieldDefinition, FieldTraits {
  /**
   * Returns the value. Undefined means that no data is available, null that the field does not apply to this
   * object, and {@link offline} that its node is marked offline.
   */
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

/**
 * Returns the fields that all objects of the configuration have.
 * @param what The kind of object for the descriptions, such as `Node`.
 */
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

/** Returns a sort key that gives the natural order, in which node2 comes before node10. */
export function naturalKey(text: string): string {
  return text.replace(digits, (number) => number.padStart(12, '0'));
}

/** Returns the items, sorted by their names in natural order. */
export function naturalOrder<T>(items: readonly T[], nameOf: (item: T) => string): readonly T[] {
  return items
    .map((item) => [naturalKey(nameOf(item)), item] as const)
    .sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))
    .map(([, item]) => item);
}
