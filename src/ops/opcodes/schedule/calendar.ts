/** Parses the times of a schedule and computes when it runs. All times are in seconds. */

import { Cron } from 'croner';
import { because, invalidParameter } from '../../../errors/error-info.ts';
import { shorten, wrongInput } from '../../params.ts';
import { cronOfEvent } from './calendar-event.ts';

export interface Calendar {
  readonly cron: string;
  readonly timezone: string;
}

const named: Readonly<Record<string, string>> = {
  minutely: '* * * * *',
  hourly: '0 * * * *',
  daily: '0 0 * * *',
  weekly: '0 0 * * sun',
  monthly: '0 0 1 * *',
  quarterly: '0 0 1 1,4,7,10 *',
  semiannually: '0 0 1 1,7 *',
  'semi-annually': '0 0 1 1,7 *',
  yearly: '0 0 1 1 *',
  annually: '0 0 1 1 *',
};

/**
 * The number of runs that are examined to find the longest gap. It covers the gaps of a week, such as a night
 * or a weekend, unless the schedule runs every few minutes.
 */
const runs_compared = 400;

function nextRuns({ cron, timezone }: Calendar, after_s: number, count: number): readonly number[] {
  // The croner library sets no timer if it is given no callback.
  const runs = new Cron(cron, { timezone }).nextRuns(count, new Date(after_s * 1000));
  return runs.map((date) => date.getTime() / 1000).filter((time) => time > after_s);
}

export const nextRun = (calendar: Calendar, after_s: number): number => nextRuns(calendar, after_s, 3)[0]!;

export function longestGap(calendar: Calendar, after_s: number): number {
  const runs = nextRuns(calendar, after_s, runs_compared);
  return Math.max(60, ...runs.slice(1).map((time, at) => time - runs[at]!));
}

/** @throws OpError unless the name is in the time zone database */
export function checkTimezone(timezone: string): void {
  try {
    new Intl.DateTimeFormat('en', { timeZone: timezone });
  } catch {
    throw wrongInput(
      `unknown time zone ${shorten(timezone)}: expected a name such as UTC or Europe/Berlin`,
      invalidParameter('timezone'),
    );
  }
}

/** Turns `02:30`, `sat,sun 02:30`, `daily` and the like into five cron fields. @throws OpError */
export function cronOf(given: string): string {
  const text = given.trim().toLowerCase().replace(/\s+/g, ' ');
  const word = text.replace(/^@/, '');
  const invalid = (why: string) =>
    wrongInput(
      `invalid time ${shorten(given)}: ${why}`,
      because('invalid-parameter', { parameter: 'at', problem: why }),
    );
  const cron = Object.hasOwn(named, word) ? named[word]! : (cronOfEvent(text, invalid) ?? text);
  const expected = 'expected a time such as 02:30 or "sat,sun 02:30", hourly, or five cron fields';
  if (!/^[\w*/,-]+( [\w*/,-]+){3} \+?[\w*/,#-]*[\w*]$/.test(cron)) throw invalid(expected);
  let runs: readonly number[];
  try {
    runs = nextRuns({ cron, timezone: 'UTC' }, 0, 2);
  } catch {
    throw invalid(expected);
  }
  if (runs.length === 0) throw invalid('no date matches it');
  return cron;
}

/** Whether the schedule runs more than `limit` times on a day on which it runs. */
export function exceedsRunsPerDay(cron: string, limit: number): boolean {
  const daily = `${cron.split(' ', 2).join(' ')} * * *`;
  if (limit >= 24 * 60) return false;
  const runs = nextRuns({ cron: daily, timezone: 'UTC' }, 0, limit + 1);
  return runs.at(-1)! - runs[0]! < 86_400;
}
