/**
 * Reads the cells of a query's answer in short steps. Each step yields the number of bytes by which the
 * answer has grown.
 */

import { type Steps, sizeOf } from '../../base/api/paced.ts';
import { cellOf, type Field } from './field.ts';
import type { Cell } from './types.ts';

const unknown_cell: Cell = [1, null];
/** The memory that a cell (the value of one field in one row, with its status) takes, without its value. */
const cell_bytes = 64;
/** The memory of a reference to a cell. */
const slot_bytes = 8;
const getters_per_step = 16;
const bytes_per_step = 16 * 1024;

/**
 * Reads one field for successive rows. It reuses the previous cell if the value is unchanged, which saves
 * memory because most columns repeat their values.
 */
class Column<Row> {
  readonly #field: Field<Row>;
  #value: unknown;
  cell: Cell = cellOf(undefined);
  /** The size that the current cell adds to the answer for each row that has it. */
  bytes = slot_bytes;

  constructor(field: Field<Row>) {
    this.#field = field;
  }

  /**
   * Reads the field of the next row. Returns the memory that a new cell takes, or 0 if the previous cell is
   * reused.
   */
  read(row: Row): number {
    const value = this.#field.get(row);
    if (value === this.#value || (isEmptyList(value) && isEmptyList(this.#value))) return 0;
    this.#value = value;
    this.cell = cellOf(value);
    this.bytes = sizeOf(this.cell[1]);
    return cell_bytes;
  }
}

const isEmptyList = (value: unknown): boolean => Array.isArray(value) && value.length === 0;

/**
 * @param fields The field of each column, or undefined if the resource lacks it. A field that is listed twice
 * is read only once.
 */
export function* readCells<Row>(
  rows: readonly Row[],
  fields: readonly (Field<Row> | undefined)[],
): Steps<readonly (readonly Cell[])[]> {
  const distinct = new Map(fields.flatMap((field) => (field ? [[field, new Column(field)] as const] : [])));
  const readers = [...distinct.values()];
  const columns = fields.map((field) => field && distinct.get(field));
  const data: Cell[][] = [];
  let bytes = 0;
  let getters = 0;
  for (const row of rows) {
    for (let at = 0; at < readers.length; at += 1) {
      const reader = readers[at]!;
      bytes += reader.read(row);
      getters += 1;
      if (getters < getters_per_step && reader.bytes < bytes_per_step) continue;
      yield bytes;
      bytes = getters = 0;
    }
    data.push(columns.map((column) => column?.cell ?? unknown_cell));
    bytes += cell_bytes;
    for (const column of columns) bytes += column?.bytes ?? slot_bytes;
    if (bytes < bytes_per_step) continue;
    yield bytes;
    bytes = getters = 0;
  }
  yield bytes;
  return data;
}
