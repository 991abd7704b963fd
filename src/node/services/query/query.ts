/**
 * Queries: what Ganeti's clients ask for with field names and a filter, and what Skein's own do with names.
 */

import type { Pace } from '../../base/api/request-scheduler.ts';
import type { QueryKind } from './fields/index.ts';
import { resources } from './fields/index.ts';
import { type HiddenCell, type PreparedQuery, unknownField } from './resource.ts';
import type { Cell, FieldDefinition, QueryAnswer, QueryFilter, QueryWorld } from './types.ts';

/**
 * Checks a query, so that what is wrong with it is said before anybody is asked for data.
 * @param names names, uuids or globs; empty: all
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

/** @throws QueryError when the filter means nothing */
export function runQuery(
  world: QueryWorld,
  what: QueryKind,
  fields: readonly string[],
  filter: QueryFilter | null,
): QueryAnswer {
  return prepareQuery(what, fields, filter).run(world);
}

/**
 * What a resource's fields are; those that it lacks are of kind `unknown`. null: all that it has, by name.
 */
export function fieldsOf(what: QueryKind, names: readonly string[] | null): readonly FieldDefinition[] {
  const { fields } = resources[what];
  if (names === null) return [...fields.values()];
  return names.map((name) => fields.get(name) ?? unknownField(name));
}

function rowMaker(fields: QueryAnswer['fields']): (cells: readonly Cell[]) => Record<string, unknown> {
  const known = fields.flatMap(({ name, kind }, at) => (kind === 'unknown' ? [] : [{ name, at }]));
  // Copies of one object share its layout. Adding hundreds of properties one by one takes seven times the
  // memory.
  const blank: Record<string, unknown> = Object.fromEntries(known.map(({ name }) => [name, null]));
  return (cells) => {
    const row = { ...blank };
    for (const { name, at } of known) row[name] = cells[at]![1];
    return row;
  };
}

/** An answer as plain objects: null where there is no value, and nothing for a field that does not exist. */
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
