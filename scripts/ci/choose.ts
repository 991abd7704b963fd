/**
 * Chooses which files of the test plan (test/plan.ts) a CI run executes, and in which order. Everything here
 * is a pure function.
 */
import { matchesGlob } from 'node:path';
import { type NeedName, needs, type Row, subjects, type TestFile } from '../../test/plan.ts';
import { in_pairs, type Overlap } from './overlap.ts';

export const selection_s = 13 * 60;
export const share_s = 9 * 60;

export interface Choice {
  readonly file: TestFile;
  /**
   * The part of the run that the file belongs to. Only `fixed` and `named` files run even if the time budget
   * is used up.
   */
  readonly part: 'fixed' | 'named' | 'selected' | `share ${number}` | 'failed before' | 'remaining';
}

export interface Change {
  readonly paths: readonly string[];
  /** The files under test/ that a test file uses, directly or not. */
  supportOf(path: string): readonly string[];
}

export function testFiles(plan: Readonly<Record<string, Row>>): readonly TestFile[] {
  return Object.entries(plan).map(([path, row]) => ({ ...row, path }));
}

export function setupSeconds(names: Iterable<NeedName>): number {
  return [...new Set(names)].reduce((sum, name) => sum + needs[name].seconds, 0);
}

/**
 * Returns the seconds that these files take on a fresh machine, including installation, assuming that they
 * keep it fully busy.
 */
export function costOf(files: readonly TestFile[], { weightOf, capacity }: Overlap = in_pairs): number {
  const running = files.reduce((sum, file) => sum + (file.seconds * weightOf(file)) / capacity, 0);
  return running + setupSeconds(files.flatMap((file) => file.needs ?? []));
}

function isOptional(file: TestFile): boolean {
  return !file.fixed && file.release_only === undefined;
}

function shortestFirst(a: TestFile, b: TestFile): number {
  return a.seconds - b.seconds;
}

/** Returns the affected test files, in one list for each changed subject, test file or support file. */
function concerned(files: readonly TestFile[], change: Change): readonly (readonly TestFile[])[] {
  const source = change.paths.filter((path) => !path.endsWith('.test.ts'));
  const touched = (pattern: string): boolean =>
    source.some((path) => matchesGlob(path, pattern) || matchesGlob(path, `${pattern}/**`));
  const by_subject = Object.entries(subjects)
    .filter(([, patterns]) => patterns.some(touched))
    .map(([name]) => files.filter(({ covers }) => covers.some((subject) => subject === name)));
  const uses = new Map(files.map((file) => [file, [file.path, ...change.supportOf(file.path)]]));
  const by_test = change.paths.map((path) => files.filter((file) => uses.get(file)!.includes(path)));
  return [...by_subject, ...by_test];
}

/**
 * Takes the shortest file of each subject, then the second shortest, and so on, as far as they fit into the
 * budget.
 */
export function select(
  files: readonly TestFile[],
  change: Change,
  budget_s: number = selection_s,
): { readonly selected: readonly TestFile[]; readonly over_budget: readonly TestFile[] } {
  const rank = new Map<TestFile, number>();
  for (const group of concerned(files.filter(isOptional), change)) {
    for (const [index, file] of group.toSorted(shortestFirst).entries())
      rank.set(file, Math.min(index, rank.get(file) ?? index));
  }
  const selected: TestFile[] = [];
  const over_budget: TestFile[] = [];
  for (const file of [...rank.keys()].sort((a, b) => rank.get(a)! - rank.get(b)! || shortestFirst(a, b)))
    (costOf([...selected, file]) <= budget_s ? selected : over_budget).push(file);
  return { selected, over_budget };
}

/**
 * Packs the optional files into shares, which are batches of at most `limit_s`. Files that need the same
 * packages are kept together, so that few shares install them.
 */
export function packShares(
  files: readonly TestFile[],
  limit_s: number = share_s,
): readonly (readonly TestFile[])[] {
  const key = (file: TestFile): string => (file.needs ?? []).join();
  const shares: TestFile[][] = [];
  const sorted = files
    .filter(isOptional)
    .sort((a, b) => key(b).localeCompare(key(a)) || b.seconds - a.seconds);
  for (const file of sorted) {
    const fitting = shares.filter((share) => costOf([...share, file]) <= limit_s);
    const share = fitting.find((each) => each.some((other) => key(other) === key(file))) ?? fitting[0];
    if (share) share.push(file);
    else shares.push([file]);
  }
  return shares;
}

/** Picks the share that a commit runs first, from its hash. Shares are numbered from 1. */
export function shareOfCommit(hash: string, count: number): number {
  return (Number.parseInt(hash.slice(0, 8), 16) % count) + 1;
}

/**
 * Assigns the files to a part. Files that must run alone come last, because a core idles while such a file
 * waits for the others to end.
 */
function partOf(part: Choice['part'], files: readonly TestFile[]): readonly Choice[] {
  return files
    .toSorted((a, b) => in_pairs.weightOf(a) - in_pairs.weightOf(b))
    .map((file) => ({ file, part }));
}

export function namedQueue(files: readonly TestFile[]): readonly Choice[] {
  return partOf('named', files);
}

/**
 * The fixed part, the selected files, and then every share, beginning with `first_share`. No file appears
 * twice.
 */
export function queueOf(
  files: readonly TestFile[],
  selected: readonly TestFile[],
  first_share: number,
): readonly Choice[] {
  const shares = packShares(files).map((share, index) =>
    share
      .filter((file) => !selected.includes(file))
      // Start the longest files first, because only short ones still fit near the end of a run.
      .sort((a, b) => shortestFirst(b, a))
      .map((file): Choice => ({ file, part: `share ${index + 1}` })),
  );
  return [
    ...partOf(
      'fixed',
      files.filter((file) => file.fixed),
    ),
    ...partOf('selected', selected),
    ...shares.slice(first_share - 1).flat(),
    ...shares.slice(0, first_share - 1).flat(),
  ];
}
