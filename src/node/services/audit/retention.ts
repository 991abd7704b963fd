/**
 * Decides which file an audit record belongs in, and which files are kept. Each day has one file for refusals
 * and one for all other records.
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

/**
 * Returns the total size that all files of this type may have: an eighth of the trail for refusals, and the
 * rest for actions.
 */
export const budgetOf = (file: string, { bytes }: Retention): number =>
  (bytes * (holdsRefusals(file) ? 1 : 7)) / 8;

/**
 * Returns the files that are young enough and fit into their budget. Today's files get the budget first, even
 * before files that a wrong clock dated in the future. The others follow, newest first.
 * @param ageOf Returns how long a file has really been unchanged. A file is too old only if both this and its
 * date say so.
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
      // The first file of each type is always kept, so that lowering `audit_size` does not delete the record
      // of who lowered it.
      const is_newest = used[sort] === 0;
      used[sort] += sizes.get(file) ?? 0;
      const fits = is_newest || used[sort] <= budgetOf(file, retention);
      return fits && (startOf(file) + day_s > now_s - keep_s || ageOf(file) < keep_s);
    });
}

export interface FileSummary {
  readonly file: string;
  readonly bytes: number;
  /** A digest of the file's records that does not depend on their order. */
  readonly digest: string;
}
