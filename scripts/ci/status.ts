/** Judges the recorded results against the present source. Everything here is a pure function. */
import type { TestFile } from '../../test/plan.ts';
import type { Result, Results } from './record.ts';

export type Verdict = 'passed' | 'flaky' | 'failed';

export interface Status {
  readonly file: TestFile;
  /** The hash of what the file depends on now. */
  readonly key: string;
  readonly latest: Result | undefined;
  /** Undefined if the latest result is from another source, or if there is none. */
  readonly verdict: Verdict | undefined;
}

/** A second attempt must not hide that a test is unreliable. */
function verdictOf({ passed, key, failed_key }: Result): Verdict {
  if (!passed) return 'failed';
  return failed_key === key ? 'flaky' : 'passed';
}

export function statusOf(file: TestFile, key: string, record: Results): Status {
  const latest = record.get(file.path);
  return { file, key, latest, verdict: latest?.key === key ? verdictOf(latest) : undefined };
}

function ageOf({ ended }: Result, now_ms: number): string {
  const hours = Math.max(0, Math.floor((now_ms - Date.parse(ended)) / 3_600_000));
  return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} days`;
}

/** A line for each file, with those that need attention last. */
export function statusLines(all: readonly Status[], now_ms: number): readonly string[] {
  const having = (wanted: Verdict): readonly string[] =>
    all.filter(({ verdict }) => verdict === wanted).map(({ file }) => file.path);
  const old = all
    .flatMap(({ verdict, latest }) => (verdict === undefined && latest ? [latest] : []))
    .sort((a, b) => Date.parse(b.ended) - Date.parse(a.ended));
  return [
    ...having('passed').map((path) => `passed     ${path}`),
    ...all.filter(({ latest }) => !latest).map(({ file }) => `never run  ${file.path}`),
    ...old.map((each) => `outdated   ${each.path} (${verdictOf(each)}, ${ageOf(each, now_ms)} ago)`),
    ...having('flaky').map((path) => `FLAKY      ${path}`),
    ...having('failed').map((path) => `FAILED     ${path}`),
  ];
}

export function statusSummary(all: readonly Status[]): string {
  const count = (wanted?: Verdict): number => all.filter(({ verdict }) => verdict === wanted).length;
  const never = all.filter(({ latest }) => !latest).length;
  return (
    `On this source, ${count('passed')} of ${all.length} files have passed. Failed: ${count('failed')}, ` +
    `flaky: ${count('flaky')}, outdated: ${count() - never}, never run: ${never}.`
  );
}
