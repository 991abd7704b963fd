/**
 * Defines a query resource, which is one kind of object that can be queried, from its fields and the source
 * of its rows. A query calls only the getters of the fields that it uses.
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
  /**
   * Returns all rows. If they are costly to build, return an iterator, so that the query can pause after
   * each.
   */
  readonly rows: (context: QueryContext) => Iterable<Row>;
  /** Looks up the row with this name without scanning all rows. */
  readonly one?: (context: QueryContext, name: string) => Row | undefined;
  /**
   * Looks up the rows that match a filter's `==` without scanning all rows. Returns null if that is not
   * possible for this field or value.
   */
  readonly equal?: (context: QueryContext, field: unknown, value: unknown) => readonly Row[] | null;
  /** If set, rows keep the order in which `rows` returns them. Otherwise they are sorted by name. */
  readonly ordered?: true;
}

/**
 * Returns whether the caller may not see this field of a row. The field then has no value, in filters too.
 */
export type HiddenCell = (field: string, row_name: string) => boolean;

/** A validated query that can be run against a {@link QueryWorld}. */
export interface PreparedQuery {
  /** Whether the query needs the latest reports of the nodes. */
  readonly live: boolean;
  /**
   * Runs the query in short steps, between which other work may run. The state in `world` must not change
   * between them.
   * @throws QueryError, UnknownNames
   */
  steps(world: QueryWorld): Steps<QueryAnswer>;
  /** Runs all steps at once, which is only for resources with few rows. */
  run(world: QueryWorld): QueryAnswer;
}

export interface Resource {
  readonly access: RowAccess;
  /** The field definitions by name, in the order in which they are listed. */
  readonly fields: ReadonlyMap<string, FieldDefinition>;
  /**
   * The names of the fields that are returned by default. Together they cover all information without
   * duplicates.
   */
  readonly whole: readonly string[];
  /**
   * @param names The names, UUIDs or globs of the rows. An empty list selects all.
   * @param filter_redacted Whether the filter is applied to the values with their secrets removed.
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

/** The approximate memory of a row before its cells are read. */
const row_bytes = 128;

/** Returns the definition that Ganeti gives for a field that does not exist. */
export function unknownField(name: string): FieldDefinition {
  return { name, title: name, kind: 'unknown', doc: `Unknown field '${name}'` };
}

/**
 * Uses indexes to find the only rows that the query can match, sorted by name. Returns null if all rows must
 * be scanned.
 */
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
