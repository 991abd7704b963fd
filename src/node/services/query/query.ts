/**
 * The entry points for queries. Ganeti's clients select rows with a filter, and Skein's own clients select
 * them by name.
 */

import type { Pace } from '../../base/api/request-scheduler.ts';
import type { QueryKind } from './fields/index.ts';
import { resources } from './fields/index.ts';
import { type HiddenCell, type PreparedQuery, unknownField } from './resource.ts';
import type { Cell, FieldDefinition, QueryAnswer, QueryFilter, QueryWorld } from './types.ts';

/**
 * Validates and compiles a query, so that its errors are reported before any data is fetched.
 * @param names The names, UUIDs or globs of the rows. An empty list selects all.
 * @throws QueryError
 */
export function prepareQuery(
  what: QueryKind,
  fields: readonly string[],
  filter: QueryFilter | null,
  names: readonly string[] = [],
  filter_redacted = false,
  hidden?: HiddenCell,
): PreparedQuery {
  return resources[what].prepare(fields, filter, names, filter_redacted, hidden);
}

/** @throws QueryError if the filter is invalid. */
export function runQuery(
  world: QueryWorld,
  what: QueryKind,
  fields: readonly string[],
  filter: QueryFilter | null,
): QueryAnswer {
  return prepareQuery(what, fields, filter).run(world);
}

/**
 * Returns the definitions of the named fields. A field that the resource lacks has the kind `unknown`. If
 * `names` is null, it returns all fields, sorted by name.
 */
export function fieldsOf(what: QueryKind, names: readonly string[] | null): readonly FieldDefinition[] {
  const { fields } = resources[what];
  if (names === null) return [...fields.values()];
  return names.map((name) => fields.get(name) ?? unknownField(name));
}

function rowMaker(fields: QueryAnswer['fields']): (cells: readonly Cell[]) => Record<string, unknown> {
  const known = fields.flatMap(({ name, kind }, at) => (kind === 'unknown' ? [] : [{ name, at }]));
  // Each row is a copy of this blank object, so that V8 shares one layout among all rows. Adding hundreds of
  // properties one by one takes seven times the memory.
  const blank: Record<string, unknown> = Object.fromEntries(known.map(({ name }) => [name, null]));
  return (cells) => {
    const row = { ...blank };
    for (const { name, at } of known) row[name] = cells[at]![1];
    return row;
  };
}

/** Converts an answer to plain objects. A missing value becomes null, and unknown fields are left out. */
export function plainRows({ fields, data }: QueryAnswer): readonly Record<string, unknown>[] {
  return data.map(rowMaker(fields));
}

/**
 * {@link plainRows} for an answer of any size. It empties `data` as it goes, so the rows need no further
 * memory.
 */
export async function takePlainRows(
  { fields, data }: QueryAnswer,
  pace: Pace,
): Promise<Record<string, unknown>[]> {
  const makeRow = rowMaker(fields);
  const left = data as (readonly Cell[])[];
  const rows: Record<string, unknown>[] = [];
  for (let cells = left.pop(); cells !== undefined; cells = left.pop()) {
    await pace();
    rows.push(makeRow(cells));
  }
  return rows.reverse();
}
