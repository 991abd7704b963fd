/** Chooses the backups that retention deletes. Pure. */

import { keepsAll } from '../../../config/backups/backup-coverage.ts';
import { type Retention, retention_rules } from '../../../config/backups/backup-schedule.ts';

export interface DatedBackup {
  readonly id: string;
  readonly time: number;
  /** It is incomplete, or has failed its verification. */
  readonly damaged: boolean;
}

const day_ms = 86_400_000;

/** The periods that a time falls into, by the calendar of a time zone. Weeks begin on Monday. */
function periodsOf({ id, time }: DatedBackup, format: Intl.DateTimeFormat): Record<keyof Retention, unknown> {
  const parts = format.formatToParts(time * 1000);
  const part = (wanted: string): number => Number(parts.find(({ type }) => type === wanted)?.value);
  const day = Date.UTC(part('year'), part('month') - 1, part('day')) / day_ms;
  // Day 0 was a Thursday.
  return {
    last: id,
    daily: day,
    weekly: Math.floor((day + 3) / 7),
    monthly: part('year') * 12 + part('month'),
  };
}

/** Each rule keeps the newest backup of each of the last days, weeks or months that have one. */
function keptAmong(backups: readonly DatedBackup[], keep: Retention, timezone: string): readonly string[] {
  const format = new Intl.DateTimeFormat('en-US', { timeZone: timezone });
  const dated = backups.map((backup) => ({ id: backup.id, periods: periodsOf(backup, format) })).reverse();
  return retention_rules.flatMap((rule) =>
    [...Map.groupBy(dated, ({ periods }) => periods[rule]).values()]
      .slice(0, keep[rule])
      .map(([newest]) => newest!.id),
  );
}

/**
 * A damaged backup displaces no good one. It stays as long as it would if it were good, because the damage may only have
 * been a target that did not answer.
 * @param backups oldest first
 */
export function expiredBackups(
  backups: readonly DatedBackup[],
  keep: Retention,
  timezone: string,
): readonly string[] {
  if (keepsAll(keep)) return [];
  const good = backups.filter(({ damaged }) => !damaged);
  const kept = new Set([...keptAmong(good, keep, timezone), ...keptAmong(backups, keep, timezone)]);
  return backups.flatMap(({ id }) => (kept.has(id) ? [] : [id]));
}
