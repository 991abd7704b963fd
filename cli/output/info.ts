/** The shared implementation of the `info` commands, which print each queried object in full. */
import type { QueryKind } from '../../src/node/services/api/api-types.ts';
import { resourceCommand } from '../../src/text/terms.ts';
import { CliError, usageError } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';
import { dumpLines } from './dump.ts';
import { formatTime, type Row } from './fields.ts';

const times = new Set([
  'ctime',
  'mtime',
  'health_since',
  'unknown_since',
  'received_ts',
  'start_ts',
  'end_ts',
]);

/** Returns the row with its name first and its times formatted. */
function readable(row: Row): Record<string, unknown> {
  const shown: Record<string, unknown> = { name: row.name };
  for (const [key, value] of Object.entries(row)) shown[key] = times.has(key) ? formatTime(value) : value;
  if (shown.name === undefined) delete shown.name;
  return shown;
}

/**
 * Prints the objects with these names, and throws if any of them does not exist.
 * @param all whether an empty list of names is allowed, and means all objects
 * @param shown returns the lines for one object
 * @param between the lines to print between two objects
 * @param complete adds to a row what the query cannot answer
 */
export async function printInfo(
  session: Session,
  resource: QueryKind,
  names: readonly string[],
  all: boolean,
  stale: boolean,
  shown: (row: Row) => readonly string[] = (row) => dumpLines(readable(row)),
  between: readonly string[] = [''],
  complete: (row: Row) => Promise<Row> = async (row) => row,
): Promise<void> {
  if (names.length === 0 && !all) {
    throw usageError(`no ${resource} was given`, `${resourceCommand(resource)} info NAME, or --all`);
  }
  const rows = await session.query(resource, names, stale);
  const known = new Set(rows.flatMap((row) => [String(row.name), String(row.uuid), String(row.id)]));
  const missing = names.find((name) => !known.has(name));
  // A short name that the agent has resolved matches no row exactly. So a name is missing only if there are
  // fewer rows than names.
  if (missing !== undefined && rows.length < names.length) {
    throw new CliError(`there is no ${resource} "${missing}"`, `${resourceCommand(resource)} list`);
  }
  const complete_rows: Row[] = [];
  for (const row of rows) complete_rows.push(await complete(row));
  if (session.globals.json) {
    session.printJson(complete_rows);
    return;
  }
  complete_rows.forEach((row, at) => {
    for (const line of at > 0 ? between : []) session.print(line);
    session.printLines(shown(row));
  });
}
