/** Chooses the backups that retention deletes. Pure. */

import { keepsAll } from '../../../config/backups/backup-coverage.ts';
import { isDatedAhead } from '../../../config/backups/backup-dates.ts';
import { type Retention, retention_rules } from '../../../config/backups/backup-schedule.ts';
import type { Doubt } from '../../../config/copies/doubt-marks.ts';

export interface DatedBackup {
  readonly id: string;
  readonly time: number;
  /** Whether the backup is incomplete, or has failed its verification. */
  readonly damaged: boolean;
  /** Set if the backup was read from a doubtful replica. */
  readonly doubt?: Doubt | undefined;
  /**
   * Backups are normally ordered without relying on clocks. If this backup's position in that order had to be
   * inferred from a date, this is that date in Unix seconds. Undefined if its position is known for certain.
   */
  readonly inferred_time?: number | undefined;
}

const day_ms = 86_400_000;
/** A shorter pause between two backups is not taken for a jump of the clock. */
const jump_s = 45 * 86_400;
/**
 * The extra periods that are kept for each clock jump. A jump splits one period in two, and the wrong clock
 * may begin a new period before the right one does.
 */
const periods_per_jump = 2;

/** The periods that a time falls into, by the calendar of a time zone. Weeks begin on Monday. */
function periodsOf({ id, time }: DatedBackup, format: Intl.DateTimeFormat): Record<keyof Retention, unknown> {
  const parts = format.formatToParts(time * 1000);
  const part = (wanted: string): number => Number(parts.find(({ type }) => type === wanted)?.value);
  const day = Date.UTC(part('year'), part('month') - 1, part('day')) / day_ms;
  // Day 0 (1970-01-01) was a Thursday, so adding 3 makes weeks begin on Monday.
  return {
    last: id,
    daily: day,
    weekly: Math.floor((day + 3) / 7),
    monthly: part('year') * 12 + part('month'),
  };
}

/**
 * Whether the clock may have jumped just before the backup at this index. Long gaps that occur regularly do
 * not count as jumps.
 */
function followsJump(backups: readonly DatedBackup[], at: number): boolean {
  if (at === 0) return false;
  const [time, previous] = [backups[at]!.time, backups[at - 1]!.time];
  const earlier_pause = previous - (backups[at - 2]?.time ?? previous);
  return isDatedAhead(previous, time) || time - previous > Math.max(jump_s, 2 * earlier_pause);
}

/**
 * Returns the IDs of the backups to keep. Each rule keeps the newest backup of each of the last days, weeks
 * or months that have a backup. A rule that reaches back across a clock jump keeps more, so that the periods
 * which the jump has added do not displace real ones.
 */
function keptAmong(backups: readonly DatedBackup[], keep: Retention, timezone: string): readonly string[] {
  const format = new Intl.DateTimeFormat('en-US', { timeZone: timezone });
  const dated: { id: string; periods: Record<keyof Retention, unknown>; later_jumps: number }[] = [];
  for (let at = backups.length - 1, later_jumps = 0; at >= 0; at--) {
    dated.push({ id: backups[at]!.id, periods: periodsOf(backups[at]!, format), later_jumps });
    if (followsJump(backups, at)) later_jumps++;
  }
  return retention_rules.flatMap((rule) => {
    const groups = Map.groupBy(dated, ({ periods, later_jumps }) => `${later_jumps} ${periods[rule]}`);
    const newest = [...groups.values()].map(([first]) => first!);
    const allowance = rule === 'last' ? 0 : periods_per_jump;
    const end = newest.findIndex(({ later_jumps }, at) => at >= keep[rule] + allowance * later_jumps);
    return (end < 0 ? newest : newest.slice(0, end)).map(({ id }) => id);
  });
}

/**
 * The backups that may only seem to be newer than others, because they were dated by a clock that was ahead.
 */
function doubtfulAmong(backups: readonly DatedBackup[], now_s: number): ReadonlySet<DatedBackup> {
  const limit_s = backups.reduce(
    (earliest, { time, inferred_time }) =>
      inferred_time === undefined ? Math.min(earliest, time) : earliest,
    now_s,
  );
  return new Set(backups.filter(({ inferred_time = -Infinity }) => isDatedAhead(inferred_time, limit_s)));
}

/**
 * Returns the IDs of the backups to delete. A damaged backup never displaces a good one. It is kept as long
 * as it would be if it were good, because it may only seem damaged when the backup storage did not answer.
 * The same applies to a backup that was read from a doubtful replica, or whose position in the order is
 * doubtful.
 * @param backups The backups, oldest first, regardless of their dates.
 * @param now_s The current time. It can only cause more backups to be kept.
 */
export function expiredBackups(
  backups: readonly DatedBackup[],
  keep: Retention,
  timezone: string,
  now_s = Infinity,
): readonly string[] {
  if (keepsAll(keep)) return [];
  const usable = backups.filter(({ damaged }) => !damaged);
  const good = usable.filter(({ doubt }) => doubt === undefined);
  const doubtful = doubtfulAmong(backups, now_s);
  const certain = good.filter((backup) => !doubtful.has(backup));
  const kept = new Set([backups, usable, good, certain].flatMap((some) => keptAmong(some, keep, timezone)));
  return backups.flatMap(({ id }) => (kept.has(id) ? [] : [id]));
}
