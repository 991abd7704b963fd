/** Exports the audit trail as CSV, in the same way for the command line and the web interface. */
import { oneLine } from '../escape.ts';
import { type Action, actionsOf } from './actions.ts';
import { changeText, sentenceOf } from './sentences.ts';

export interface TrailPage {
  readonly records: readonly Action[];
  readonly cursor: string | null;
  readonly warnings: readonly string[];
}

const page_size = 1_000;

/** Reads the audit trail page by page, until it has `most` records or there are no more. */
export async function readTrail(
  read: (limit: number, cursor: string | undefined) => Promise<TrailPage>,
  most: number = Infinity,
): Promise<TrailPage> {
  const records: Action[] = [];
  const warnings = new Set<string>();
  let cursor: string | null = null;
  do {
    const page: TrailPage = await read(Math.min(page_size, most - records.length), cursor ?? undefined);
    records.push(...page.records);
    for (const warning of page.warnings) warnings.add(warning);
    cursor = page.cursor;
  } while (cursor !== null && records.length < most);
  return { records, cursor, warnings: [...warnings] };
}

/**
 * Matches where a spreadsheet could read a formula, so that it can be neutralized. A spreadsheet that expects
 * another separator ignores the quotes, so a cell may also begin after any separator.
 */
const formula_start = /(^|[;,|])(?=[\s"\p{Cf}]*[-=+@－＝＋＠])/gu;

export const csvCell = (text: string): string =>
  `"${oneLine(text).replace(formula_start, "$1'").replaceAll('"', '""')}"`;

const columns: Readonly<Record<string, (action: Action) => string>> = {
  Time: ({ time }) => new Date(time * 1000).toISOString(),
  Sentence: sentenceOf,
  Changes: ({ changes = [] }) => changes.map(changeText).join('; '),
  User: ({ user }) => user,
  From: ({ address }) => address,
  Node: ({ node }) => node,
  Project: ({ project = '' }) => project,
  Kind: ({ kind }) => kind,
  Action: ({ action }) => action,
  Objects: ({ objects }) => objects.join(', '),
  Job: ({ job }) => String(job ?? ''),
  Result: ({ result }) => result,
  Count: ({ count }) => String(count),
  Details: ({ details }) =>
    Object.entries(details)
      .map((entry) => entry.join(': '))
      .join('; '),
};

/** Yields the titles, and a line for each action. Without the byte order mark, Excel does not read UTF-8. */
export function* csvLines(records: readonly Action[]): Iterable<string> {
  yield `\ufeff${Object.keys(columns).join()}\n`;
  for (const action of actionsOf(records))
    yield `${Object.values(columns)
      .map((cellOf) => csvCell(cellOf(action)))
      .join()}\n`;
}
