/**
 * One kind of object that can be queried: its fields, where its rows come from, and how a query of it runs. A
 * getter is called for the fields that are asked for, and no other.
 */

import type { NamedKind } from '../../../ops/rights.ts';
import { redactSecrets } from '../../../text/redact.ts';
import { runAtOnce, type Steps } from '../../base/api/paced.ts';
import { createContext, type QueryContext } from './context.ts';
import { type Field, naturalOrder } from './field.ts';
import { type CompiledFilter, candidates, compileFilter } from './filter.ts';
import { QueryBudget } from './query-limits.ts';
import { readCells } from './read-cells.ts';
import { mapInSteps, type Naming, selector, sortedByName } from './select-rows.ts';
import type { FieldDefinition, QueryAnswer, QueryFilter, QueryWorld } from './types.ts';

/**
 * Who may read the rows. `cluster` needs `cluster:read`, and `everything` needs `*:read`. Otherwise a token
 * sees the rows whose `field` names an object that it may read. For jobs, that field is the reason trail,
 * which names the submitter.
 */
type RowAccess = 'cluster' | 'everything' | { readonly kind: NamedKind | 'job'; readonly field: string };

interface ResourceTable<Row> extends Naming<Row> {
  readonly access: RowAccess;
  readonly fields: readonly Field<Row>[];
  /** If rows are costly to make, return an iterator: the query can pause after each. */
  readonly rows: (context: QueryContext) => Iterable<Row>;
  /** The row of that very name, without going through all. */
  readonly one?: (context: QueryContext, name: string) => Row | undefined;
  /** The rows for which a filter's `==` holds, without going through all; null: that cannot be done. */
  readonly equal?: (context: QueryContext, field: unknown, value: unknown) => readonly Row[] | null;
  /** Rows come in the order in which they are listed; otherwise that is by name. */
  readonly ordered?: true;
}

/** Whether the caller may not see this field of a row. It then has no value, for the filter too. */
export type HiddenCell = (field: string, row_name: string) => boolean;

/** A query that was checked, and needs a world to run in. */
export interface PreparedQuery {
  /** Whether it needs what the nodes reported last. */
  readonly live: boolean;
  /** The state of the world must not change between the steps. @throws QueryError, UnknownNames */
  steps(world: QueryWorld): Steps<QueryAnswer>;
  /** Runs all steps at once, which is only for resources with few rows. */
  run(world: QueryWorld): QueryAnswer;
}

export interface Resource {
  readonly access: RowAccess;
  /** By name, in the order of listings. */
  readonly fields: ReadonlyMap<string, FieldDefinition>;
  /** Names of the fields that together say everything once. */
  readonly whole: readonly string[];
  /**
   * @param names names, uuids or globs; empty: all
   * @param filter_redacted whether the filter sees the values without their secrets
   * @throws QueryError
   */
  prepare(
    fields: readonly string[],
    filter: QueryFilter | null,
    names: readonly string[],
    filter_redacted?: boolean,
    hidden?: HiddenCell,
  ): PreparedQuery;
}

/** About the memory of a row before its cells are read. */
const row_bytes = 128;

/** As Ganeti describes a field that is not there. */
export function unknownField(name: string): FieldDefinition {
  return { name, title: name, kind: 'unknown', doc: `Unknown field '${name}'` };
}

/** The only rows that a query can be about, by name; null: all have to be looked at. */
function* namedRows<Row>(
  table: ResourceTable<Row>,
  context: QueryContext,
  filter: QueryFilter | null,
  names: readonly string[],
): Steps<readonly Row[] | null> {
  const found =
    names.length > 0
      ? yield* mapInSteps(names, (name) => table.one?.(context, name))
      : filter && (yield* candidates(filter, (field, value) => table.equal?.(context, field, value) ?? null));
  if (!found?.every((row) => row !== undefined)) return null;
  const distinct = new Map<string, Row>();
  yield* mapInSteps(found, (row) => void distinct.set(table.names(row).join(' '), row));
  return yield* sortedByName(table, [...distinct.values()]);
}

function* allRows<Row>(table: ResourceTable<Row>, context: QueryContext): Steps<readonly Row[]> {
  const rows: Row[] = [];
  for (const row of table.rows(context)) {
    rows.push(row);
    yield row_bytes;
  }
  return rows;
}

function* passingRows<Row>(rows: readonly Row[], { test }: CompiledFilter<Row>): Steps<readonly Row[]> {
  const passed: Row[] = [];
  for (const row of rows) if (yield* test(row)) passed.push(row);
  return passed;
}

function redactedFields<Row>(fields: ReadonlyMap<string, Field<Row>>): ReadonlyMap<string, Field<Row>> {
  return new Map(
    [...fields].map(([name, field]) => [
      name,
      { ...field, get: (row: Row) => redactSecrets(field.get(row)) },
    ]),
  );
}

function maskedFields<Row>(
  table: ResourceTable<Row>,
  fields: ReadonlyMap<string, Field<Row>>,
  hidden: HiddenCell | undefined,
): ReadonlyMap<string, Field<Row>> {
  if (!hidden) return fields;
  return new Map(
    [...fields].map(([name, field]) => [
      name,
      { ...field, get: (row: Row) => (hidden(name, table.names(row)[0]!) ? null : field.get(row)) },
    ]),
  );
}

export function createResource<Row>(table: ResourceTable<Row>): Resource {
  const fields = new Map(
    naturalOrder(table.fields, ({ name }) => name).map((field) => [field.name, field] as const),
  );
  const has_host_names = fields.get('name')?.compared === 'hostname';
  let redacted_fields: ReadonlyMap<string, Field<Row>> | undefined;
  const redacted = (): ReadonlyMap<string, Field<Row>> => (redacted_fields ??= redactedFields(fields));
  const definition = (name: string): FieldDefinition => {
    const { title, kind, doc } = fields.get(name)!;
    return { name, title, kind, doc };
  };
  return {
    access: table.access,
    fields: new Map([...fields.keys()].map((name) => [name, definition(name)])),
    whole: [...fields.values()].filter(({ part }) => part !== true).map(({ name }) => name),
    prepare(wanted, filter, names, filter_redacted, hidden) {
      const budget = new QueryBudget();
      const compiled =
        filter === null
          ? null
          : compileFilter(filter, maskedFields(table, filter_redacted ? redacted() : fields, hidden), budget);
      const select = names.length === 0 ? null : selector(table, names, has_host_names, budget);
      const shown = maskedFields(table, fields, hidden);
      const columns = wanted.map((name) => shown.get(name));
      function* steps(world: QueryWorld): Steps<QueryAnswer> {
        const context = createContext(world);
        const all = (yield* namedRows(table, context, filter, names)) ?? (yield* allRows(table, context));
        const selected = select === null ? all : yield* select(all);
        const passed = compiled === null ? selected : yield* passingRows(selected, compiled);
        const rows = table.ordered ? passed : yield* sortedByName(table, passed);
        return {
          fields: wanted.map((name) => (fields.has(name) ? definition(name) : unknownField(name))),
          data: yield* readCells(rows, columns),
        };
      }
      return {
        live: compiled?.live === true || columns.some((column) => column?.live === true),
        steps,
        run: (world) => runAtOnce(steps(world)),
      };
    },
  };
}
