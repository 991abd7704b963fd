/**
 * Works out which test files a full CI run still has to execute, and divides them among machines. Everything
 * here is a pure function.
 */
import type { TestFile } from '../../test/plan.ts';
import { type Choice, costOf } from './choose.ts';
import { by_load } from './overlap.ts';
import { type Result, verdicts } from './record.ts';
import type { Source } from './source.ts';

/**
 * A full run treats the quick suite as one more file, so that it runs once for each version of the source,
 * and not once in each part.
 */
export const quick_suite: TestFile = { path: 'npm test', seconds: 600, covers: [], alone: true };

function longestFirst(files: readonly TestFile[]): readonly TestFile[] {
  return files.toSorted((a, b) => b.seconds - a.seconds);
}

/**
 * Divides the files into parts of about the same duration. The result depends only on the plan, so every
 * machine computes the same parts.
 */
export function divide(files: readonly TestFile[], count: number): readonly (readonly TestFile[])[] {
  const parts = Array.from({ length: count }, (): TestFile[] => []);
  for (const file of longestFirst(files))
    parts.reduce((least, part) => (costOf(part, by_load) < costOf(least, by_load) ? part : least)).push(file);
  return parts;
}

/**
 * The files that have not passed on this source. Those that failed when they last ran, on any source, come
 * first.
 */
export function remainingQueue(
  files: readonly TestFile[],
  record: readonly Result[],
  source: Source | undefined,
): readonly Choice[] {
  const here = verdicts(source === undefined ? [] : record, source?.tree);
  const anywhere = verdicts(record);
  const remaining = longestFirst(files).filter(({ path }) => here.get(path) !== true);
  const hasFailed = ({ path }: TestFile): boolean => here.get(path) === false || anywhere.get(path) === false;
  return [
    ...remaining.filter(hasFailed).map((file): Choice => ({ file, part: 'failed before' })),
    ...remaining.filter((file) => !hasFailed(file)).map((file): Choice => ({ file, part: 'remaining' })),
  ];
}

/** Returns a status line for each file, followed by a summary. */
export function statusLines(
  files: readonly TestFile[],
  record: readonly Result[],
  { tree, commit }: Source,
): readonly string[] {
  const here = verdicts(record, tree);
  const having = (verdict: boolean | undefined): readonly string[] =>
    files.map(({ path }) => path).filter((path) => here.get(path) === verdict);
  const [passed, failed, not_run] = [having(true), having(false), having(undefined)];
  // A second attempt must not hide that a test is unreliable.
  const hasFailed = (path: string): boolean =>
    record.some((result) => result.source === tree && result.path === path && !result.passed);
  const name = commit === undefined ? 'this uncommitted source' : `commit ${commit.slice(0, 8)}`;
  return [
    ...passed.map((path) => `passed   ${path}${hasFailed(path) ? ' (after a failure)' : ''}`),
    ...not_run.map((path) => `not run  ${path}`),
    ...failed.map((path) => `FAILED   ${path}`),
    `On ${name} (tree ${tree.slice(0, 8)}), ${passed.length} of ${files.length} files have passed, ` +
      `${failed.length} have failed and ${not_run.length} have not run.`,
  ];
}
