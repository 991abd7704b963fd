/** Generates the list of the catalogue's entries, and the manual's table of problems. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Kind } from '../../src/node/services/problems/problem.ts';
import { runbooks } from '../../src/text/runbook-pages.ts';
import { code, table } from './markdown.ts';

const folder = join(import.meta.dirname, '../../src/node/services/problems');

/** Returns the source of `catalogue.ts`, which lists every file below `kinds` that exports an entry. */
export function catalogueSource(): string {
  const paths = globSync('kinds/*/*.ts', { cwd: folder })
    .filter((path) => /^export const entry\b/m.test(readFileSync(join(folder, path), 'utf8')))
    .sort();
  const nameOf = (path: string): string => path.slice('kinds/'.length, -'.ts'.length).replace(/\W/g, '_');
  return [
    '/** The entries of the catalogue of problems. `npm run docs` generates this file. */',
    ...paths.map((path) => `import { entry as ${nameOf(path)} } from './${path}';`),
    '',
    'export const entries = [',
    ...paths.map((path) => `  ${nameOf(path)},`),
    '] as const;',
    '',
    'type KindsOf<E> = E extends { readonly kinds: infer Kinds } ? keyof Kinds : never;',
    '',
    'export type ProblemKind = KindsOf<(typeof entries)[number]>;',
    '',
  ].join('\n');
}

function delayText(delay_s: number): string {
  if (delay_s === 0) return 'at once';
  if (!Number.isFinite(delay_s)) return 'never';
  if (delay_s < 60) return `${delay_s} s`;
  return delay_s < 3_600 ? `${delay_s / 60} min` : `${delay_s / 3_600} h`;
}

export function problemsTable(kinds: ReadonlyMap<string, Kind>): string {
  return table(
    ['Kind', 'Severity', 'Problem', 'Remedy', 'Alert after', 'Code'],
    [...kinds]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, { severity, meaning, remedy, runbook, alert_after_s, code: error_code }]) => [
        code(name),
        severity,
        meaning,
        runbook ? `${remedy} See [${runbooks[runbook].title}](../runbooks/${runbook}.md).` : remedy,
        delayText(alert_after_s),
        code(error_code),
      ]),
  );
}
