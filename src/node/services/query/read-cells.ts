/** Reads the cells of an answer in short steps, and says how large the answer grows. */

import { type Steps, sizeOf } from '../../base/api/paced.ts';
import { cellOf, type Field } from './field.ts';
import type { Cell } from './types.ts';

const unknown_cell: Cell = [1, null];
/** The memory of a cell, without its value. */
const cell_bytes = 64;
/** The memory of a reference to a cell. */
const slot_bytes = 8;
const getters_per_step = 16;
const bytes_per_step = 16 * 1024;

/** Most columns repeat their values, and a cell that is used again takes no memory. */
class Column<Row> {
  readonly #field: Field<Row>;
  #value: unknown;
  cell: Cell = cellOf(undefined);
  /** What the cell adds to the answer each time that it is in it. */
  bytes = slot_bytes;

  constructor(field: Field<Row>) {
    this.#field = field;
  }

  /** Moves on to a row. Returns the memory of a new cell. */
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

/** @param fields undefined for one that the resource lacks. One that is there twice is read once. */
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
