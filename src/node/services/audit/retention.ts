/**
 * Which file a record belongs in, and which files are kept. Each day has one file for refusals and one for
 * the rest.
 */
import type { AuditRecord } from './record.ts';

export interface Retention {
  readonly days: number;
  readonly bytes: number;
}

export const day_s = 86_400;
export const file_pattern = /^\d{4}-\d\d-\d\d\.(actions|refusals)$/;

export const fileOf = ({ time, kind }: AuditRecord): string =>
  `${new Date(time * 1000).toISOString().slice(0, 10)}.${kind === 'refusal' ? 'refusals' : 'actions'}`;

export const startOf = (file: string): number => Date.parse(file.slice(0, 10)) / 1000;

export const holdsRefusals = (file: string): boolean => file.endsWith('.refusals');

/** The bytes that all files of this one's sort may have together. */
export const budgetOf = (file: string, { bytes }: Retention): number =>
  (bytes * (holdsRefusals(file) ? 1 : 7)) / 8;

/**
 * The files that are young enough and fit into their budget. Today's come first, even before those from a
 * clock that was ahead, and then the newest.
 * @param ageOf for how long a file has really been unchanged. A file is too old only if this agrees with its
 * date.
 */
export function keptFiles(
  sizes: ReadonlyMap<string, number>,
  retention: Retention,
  now_s: number,
  ageOf: (file: string) => number = () => Infinity,
): string[] {
  const isToday = (file: string): number => Number(startOf(file) === now_s - (now_s % day_s));
  const keep_s = retention.days * day_s;
  const used = { actions: 0, refusals: 0 };
  return [...sizes.keys()]
    .sort()
    .reverse()
    .sort((a, b) => isToday(b) - isToday(a))
    .filter((file) => {
      const sort = holdsRefusals(file) ? 'refusals' : 'actions';
      // Lowering the size must not delete the record of who has lowered it.
      const is_newest = used[sort] === 0;
      used[sort] += sizes.get(file) ?? 0;
      const fits = is_newest || used[sort] <= budgetOf(file, retention);
      return fits && (startOf(file) + day_s > now_s - keep_s || ageOf(file) < keep_s);
    });
}

export interface FileSummary {
  readonly file: string;
  readonly bytes: number;
  /** Equal for equal sets of records, in whatever order. */
  readonly digest: string;
}
