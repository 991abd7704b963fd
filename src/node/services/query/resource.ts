/**
 * One kind of object that can be queried: its fields, where its rows come from, and how a query of it runs. A getter is
 * called for the fields that are asked for, and no other.
 */

import { normalizeName } from '../../../config/validate.ts';
import type { NamedKind } from '../../../ops/rights.ts';
import { redactSecrets } from '../../../text/redact.ts';
import { createContext, type QueryContext } from './context.ts';
import { cellOf, type Field, naturalOrder } from './field.ts';
import { candidates, compileFilter } from './filter.ts';
import { compilePattern, globPattern, isGlob } from './pattern.ts';
import {
  type Cell,
  type FieldDefinition,
  type QueryAnswer,
  type QueryFilter,
  type QueryWorld,
  UnknownNames,
} from './types.ts';

/**
 * Who may read the rows. `cluster` needs `cluster:read`, and `everything` needs `*:read`. Otherwise a token sees the rows
 * whose `field` names an object that it may read. For jobs, that field is the reason trail, which names the submitter.
 */
type RowAccess = 'cluster' | 'everything' | { readonly kind: NamedKind | 'job'; readonly field: string };

interface ResourceTable<Row> {
  readonly what: string;
  readonly access: RowAccess;
  readonly fields: readonly Field<Row>[];
  readonly rows: (context: QueryContext) => readonly Row[];
  /** What a row may be asked for by, its name first. */
  readonly names: (row: Row) => readonly string[];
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
  /** @throws QueryError, UnknownNames */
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

const unknown_cell: Cell = [1, null];

/** As Ganeti describes a field that is not there. */
export function unknownField(name: string): FieldDefinition {
  return { name, title: name, kind: 'unknown', doc: `Unknown field '${name}'` };
}

/** Rows that one of the names fits. The first parts of a host name are enough where they fit one alone. */
function selector<Row>(
  table: ResourceTable<Row>,
  wanted: readonly string[],
): (rows: readonly Row[]) => readonly Row[] {
  const { what, names } = table;
  const short = table.fields.some(({ name, compared }) => name === 'name' && compared === 'hostname');
  const spelt = short ? wanted.map(normalizeName) : wanted;
  const plain = new Set(spelt.filter((name) => !isGlob(name)));
  const globs = spelt.filter(isGlob).map((name) => compilePattern(globPattern(name)));
  return (rows) => {
    const missing = new Set(plain);
    const picked = new Set<Row>();
    for (const row of rows) {
      const own = names(row);
      for (const name of own) if (missing.has(name)) missing.delete(name);
      if (own.some((name) => plain.has(name)) || globs.some((matches) => matches(own[0]!))) picked.add(row);
    }
    for (const name of short ? missing : []) {
      const [found, ...others] = rows.filter((row) => names(row)[0]!.startsWith(`${name}.`));
      if (found === undefined || others.length > 0) continue;
      picked.add(found);
      missing.delete(name);
    }
    if (missing.size > 0) throw new UnknownNames(what, [...missing]);
    return [...picked];
  };
}

/** The only rows that a query can be about, by name; null: all have to be looked at. */
function namedRows<Row>(
  table: ResourceTable<Row>,
  context: QueryContext,
  filter: QueryFilter | null,
  names: readonly string[],
): readonly Row[] | null {
  const found =
    names.length > 0
      ? names.map((name) => table.one?.(context, name))
      : filter && candidates(filter, (field, value) => table.equal?.(context, field, value) ?? null);
  if (!found?.every((row) => row !== undefined)) return null;
  const distinct = new Map(found.map((row) => [table.names(row).join(' '), row]));
  return naturalOrder([...distinct.values()], (row) => table.names(row)[0]!);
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
      const compiled =
        filter === null
          ? null
          : compileFilter(filter, maskedFields(table, filter_redacted ? redacted() : fields, hidden));
      const select = names.length === 0 ? null : selector(table, names);
      const shown = maskedFields(table, fields, hidden);
      const columns = wanted.map((name) => shown.get(name));
      return {
        live: compiled?.live === true || columns.some((column) => column?.live === true),
        run(world) {
          const context = createContext(world);
          const all = namedRows(table, context, filter, names) ?? table.rows(context);
          const selected = select === null ? all : select(all);
          const passed = compiled === null ? selected : selected.filter(compiled.holds);
          const rows = table.ordered ? passed : naturalOrder(passed, (row) => table.names(row)[0]!);
          return {
            fields: wanted.map((name) => (fields.has(name) ? definition(name) : unknownField(name))),
            data: rows.map((row) =>
              columns.map((column) => (column === undefined ? unknown_cell : cellOf(column.get(row)))),
            ),
          };
        },
      };
    },
  };
}
