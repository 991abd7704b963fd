/**
 * Answers `query2` requests, the queries behind the list commands, for the fake agent of the tests. It runs
 * the real agent's query code, including filters, on fixed rows.
 */
import { field, offline } from '../../src/node/services/query/field.ts';
import type { QueryKind } from '../../src/node/services/query/fields/index.ts';
import { parseFilter } from '../../src/node/services/query/filter-text.ts';
import { fieldsOf } from '../../src/node/services/query/query.ts';
import { createResource } from '../../src/node/services/query/resource.ts';
import { QueryError, type QueryWorld, UnknownNames } from '../../src/node/services/query/types.ts';
import { FakeError, type FakeHandler } from './fake-agent.ts';

type Row = Readonly<Record<string, unknown>>;

/**
 * Returns a cell's value. Null is reported as "unavailable", or as "offline" if the row is marked offline. A
 * field that the row lacks is reported as "no data".
 */
function cellValue(row: Row, name: string): unknown {
  return row[name] === null && row['offline'] === true ? offline : row[name];
}

/** Returns a handler for `query2` that answers from these rows, which are keyed by resource. */
export function cellsHandler(tables: Readonly<Record<string, readonly Row[]>>): FakeHandler {
  return ({ params }) => {
    const {
      what,
      fields,
      filter = null,
      names = [],
      stale,
    } = params as {
      what: QueryKind;
      fields?: string[];
      filter?: string | unknown[] | null;
      names?: string[];
      stale?: boolean;
    };
    const rows = tables[what] ?? [];
    const resource = createResource<Row>({
      access: 'everything',
      what,
      fields: fieldsOf(what, null).map(({ name, title, kind, doc }) =>
        field(name, title, kind, doc, (row) => cellValue(row, name)),
      ),
      rows: () => rows,
      names: (row) =>
        [row['name'], row['uuid'], row['id']].flatMap((name) => (name === undefined ? [] : String(name))),
      ordered: true,
    });
    try {
      const wanted = typeof filter === 'string' ? parseFilter(filter) : filter;
      const all = [...new Set(rows.flatMap((row) => Object.keys(row)))];
      const answer = resource
        .prepare(fields ?? all, wanted, names)
        .run({ live: new Map() } as unknown as QueryWorld);
      return { ...answer, stale_ms: stale ? 1_500 : null, index: 7 };
    } catch (error) {
      if (error instanceof QueryError)
        throw new FakeError('invalid', error.message, `skein ${what} list-fields`);
      if (error instanceof UnknownNames)
        throw new FakeError('not-found', error.message, `skein ${what} list`);
      throw error;
    }
  };
}

export const fieldsHandler: FakeHandler = ({ params }) => ({
  fields: fieldsOf(params['what'] as QueryKind, (params['fields'] as string[] | undefined) ?? null),
});
