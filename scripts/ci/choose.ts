/** Chooses which files of test/plan.ts run, and in which order. Everything here is a pure function. */
import { hash } from 'node:crypto';
import { matchesGlob } from 'node:path';
import { subjects, type TestFile } from '../../test/plan.ts';
import type { Status } from './status.ts';

export interface Choice extends Status {
  /** Why the file runs. Only files of the gate run whatever the time is. */
  readonly why: 'gate' | 'named' | 'failed before' | 'changed' | 'oldest' | 'remaining';
}

export interface Change {
  readonly paths: readonly string[];
  /** A test's own file, its support files and its pages. */
  ownFiles(file: TestFile): readonly string[];
}

/** A file that has never passed is assumed to take five minutes. */
export function secondsOf({ latest }: Status): number {
  return latest?.seconds ?? 300;
}

/** The time that files take if two run at once, except for those that run alone. */
export function durationOf(all: readonly Status[]): number {
  return all.reduce((sum, each) => sum + secondsOf(each) / (each.file.alone ? 1 : 2), 0);
}

/**
 * Files that run alone come last, because a core idles while such a file waits for another to end. The
 * longest come first, so that both cores finish together.
 */
export function inOrder(why: Choice['why'], all: readonly Status[]): readonly Choice[] {
  return all
    .toSorted((a, b) => Number(a.file.alone ?? 0) - Number(b.file.alone ?? 0) || secondsOf(b) - secondsOf(a))
    .map((status) => ({ ...status, why }));
}

const hasFailed = ({ latest }: Status): boolean => latest?.passed === false;

export function gateQueue(all: readonly Status[]): readonly Choice[] {
  return inOrder(
    'gate',
    all.filter(({ file }) => file.gate),
  );
}

/** What a full run still has to do. A flaky file is left out, because only a fix can clear it. */
export function remainingQueue(all: readonly Status[]): readonly Choice[] {
  const open = all.filter(({ verdict }) => verdict === undefined || verdict === 'failed');
  const others = open.filter((status) => !hasFailed(status));
  return [...inOrder('failed before', open.filter(hasFailed)), ...inOrder('remaining', others)];
}

/**
 * Sorts the files by the age of their results. CI cannot commit its own results, so the oldest quarter is
 * shuffled by `salt`. Otherwise it would choose the same files until somebody else ran them.
 */
export function oldestQueue(all: readonly Status[], salt: string): readonly Choice[] {
  const endOf = ({ latest }: Status): number => (latest ? Date.parse(latest.ended) : 0);
  const shuffled = (a: Status, b: Status): number =>
    hash('sha256', salt + a.file.path) < hash('sha256', salt + b.file.path) ? -1 : 1;
  const sorted = all.toSorted((a, b) => endOf(a) - endOf(b) || shuffled(a, b));
  const oldest = sorted.splice(0, Math.ceil(all.length / 4)).sort(shuffled);
  return [...oldest, ...sorted].map((status) => ({ ...status, why: 'oldest' }));
}

/** Returns the affected files, in one list for each changed subject, test file, support file or page. */
function concerned(all: readonly Status[], change: Change): readonly (readonly Status[])[] {
  const source = change.paths.filter((path) => !path.endsWith('.test.ts'));
  const touched = (pattern: string): boolean =>
    source.some((path) => matchesGlob(path, pattern) || matchesGlob(path, `${pattern}/**`));
  const by_subject = Object.entries(subjects)
    .filter(([, patterns]) => patterns.some(touched))
    .map(([name]) => all.filter(({ file }) => file.covers.some((subject) => subject === name)));
  const uses = new Map(all.map((status) => [status, change.ownFiles(status.file)]));
  const by_test = change.paths.map((path) => all.filter((status) => uses.get(status)!.includes(path)));
  return [...by_subject, ...by_test];
}

/** Takes the shortest file of each subject, then the second shortest, and so on, as far as they fit. */
function select(all: readonly Status[], change: Change, budget_s: number): readonly Status[] {
  const shortestFirst = (a: Status, b: Status): number => secondsOf(a) - secondsOf(b);
  const rank = new Map<Status, number>();
  for (const group of concerned(all, change)) {
    for (const [index, status] of group.toSorted(shortestFirst).entries())
      rank.set(status, Math.min(index, rank.get(status) ?? index));
  }
  const selected: Status[] = [];
  for (const status of [...rank.keys()].sort((a, b) => rank.get(a)! - rank.get(b)! || shortestFirst(a, b)))
    if (durationOf([...selected, status]) <= budget_s) selected.push(status);
  return selected;
}

/**
 * The gate, the files that failed last, those that the change concerns, and then the oldest. The change gets
 * at most half of the time that the gate leaves of `budget_s`.
 */
export function ciQueue(
  all: readonly Status[],
  change: Change,
  budget_s: number,
  salt: string,
): readonly Choice[] {
  const gate = gateQueue(all);
  const optional = all.filter(({ file }) => !file.gate && !file.release_only);
  const failed = optional.filter(hasFailed);
  const untested = optional.filter((status) => status.verdict === undefined && !hasFailed(status));
  const changed = select(untested, change, (budget_s - durationOf(gate)) / 2);
  const others = optional.filter((status) => !hasFailed(status) && !changed.includes(status));
  return [
    ...gate,
    ...inOrder('failed before', failed),
    ...inOrder('changed', changed),
    ...oldestQueue(others, salt),
  ];
}
