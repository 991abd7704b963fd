/**
 * Finds and orders the rows that a query names, in steps that are short however many names and rows there
 * are.
 */

import { normalizeName } from '../../../config/validate.ts';
import type { Steps } from '../../base/api/paced.ts';
import { naturalKey } from './field.ts';
import { compilePattern, globPattern, isGlob } from './pattern.ts';
import type { QueryBudget } from './query-limits.ts';
import { UnknownNames } from './types.ts';

export interface Naming<Row> {
  readonly what: string;
  /** Returns the identifiers by which a row can be selected. The first is its name. */
  readonly names: (row: Row) => readonly string[];
}

/**
 * Returns a function that selects the rows that match one of the names.
 * @param short Whether the leading labels of a host name are enough if they match exactly one row.
 */
export function selector<Row>(
  { what, names }: Naming<Row>,
  wanted: readonly string[],
  short: boolean,
  budget: QueryBudget,
): (rows: readonly Row[]) => Steps<readonly Row[]> {
  const spelt = short ? wanted.map(normalizeName) : wanted;
  const plain = new Set(spelt.filter((name) => !isGlob(name)));
  const globs = spelt.filter(isGlob).map((name) => compilePattern(globPattern(name), budget));
  return function* (rows) {
    const missing = new Set(plain);
    const picked = new Set<Row>();
    /** Maps each requested short name to its row, or to null if it is ambiguous. */
    const by_start = new Map<string, Row | null>();
    for (const row of rows) {
      const own = names(row);
      const first = own[0]!;
      for (const name of own) missing.delete(name);
      if (own.some((name) => plain.has(name)) || globs.some((matches) => matches(first))) picked.add(row);
      for (let dot = short ? first.indexOf('.') : -1; dot >= 0; dot = first.indexOf('.', dot + 1)) {
        const start = first.slice(0, dot);
        if (plain.has(start)) by_start.set(start, by_start.has(start) ? null : row);
      }
      budget.spend(8);
      if (budget.takePause()) yield 0;
    }
    for (const name of missing) {
      const found = by_start.get(name) ?? null;
      if (found === null) continue;
      picked.add(found);
      missing.delete(name);
    }
    if (missing.size > 0) throw new UnknownNames(what, [...missing]);
    return [...picked];
  };
}

const rows_per_step = 64;

/**
 * Like `Array.from(items, change)`, for a cheap `change`.
 * @param item_bytes the memory that a result keeps
 */
export function* mapInSteps<T, R>(items: Iterable<T>, change: (item: T) => R, item_bytes = 0): Steps<R[]> {
  const results: R[] = [];
  for (const item of items)
    if (results.push(change(item)) % rows_per_step === 0) yield rows_per_step * item_bytes;
  return results;
}

/** Puts the rows in the natural order of their names. Computing the keys is most of the work. */
export function* sortedByName<Row>({ names }: Naming<Row>, rows: readonly Row[]): Steps<readonly Row[]> {
  const keyed = yield* mapInSteps(rows, (row) => [naturalKey(names(row)[0]!), row] as const);
  keyed.sort((a, b) => (a[0] < b[0] ? -1 : a[0] > b[0] ? 1 : 0));
  yield 0;
  return keyed.map((pair) => pair[1]);
}
