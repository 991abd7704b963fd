/** Describes the cron fields of a schedule in words. Pure. */

import type { Calendar } from './calendar.ts';

const weekdays = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];
const months = ['', 'Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const ordinals = ['', 'first', 'second', 'third', 'fourth', 'fifth'];
const numbers = /^\d+(,\d+)*$/;

/**
 * Describes a cron field, such as `8-18/2,22`, in words.
 * @param names The names that the field's numbers stand for, such as weekdays.
 */
function values(field: string, whole_range: string, names: readonly string[] = []): string {
  const named = (word: string): string => names[Number(word)] ?? word[0]!.toUpperCase() + word.slice(1);
  const parts = field.split(',').map((part) => {
    const [range = '', step] = part.replace('*', whole_range).split('/');
    return range.replace(/\w+/g, named) + (step ? ` in steps of ${step}` : '');
  });
  return parts.join(', ');
}

function timeText(minute: string, hour: string): string {
  if (numbers.test(minute) && numbers.test(hour)) {
    const padded = (field: string): string[] => field.split(',').map((each) => each.padStart(2, '0'));
    return `at ${padded(hour)
      .flatMap((hh) => padded(minute).map((mm) => `${hh}:${mm}`))
      .join(', ')}`;
  }
  const hours = `hour${/^\d+$/.test(hour) ? '' : 's'} ${values(hour, '0-23')}`;
  const step = minute === '*' ? 1 : Number(/^(?:\*|0-59)\/(\d+)$/.exec(minute)?.[1]);
  // A step starts again at each hour, so only a divisor of 60 gives even gaps.
  if (60 % step === 0)
    return `every ${step === 1 ? 'minute' : `${step} minutes`}${hour === '*' ? '' : ` in ${hours}`}`;
  const minutes = `at minute ${values(minute, '0-59')}`;
  return hour === '*' ? `every hour ${minutes}` : `${minutes} of ${hours}`;
}

function weekdayText(part: string): string {
  const [, day = part, nth] = /^(.+?)(?:#|(?=l$))(\w)$/.exec(part) ?? [];
  const name = values(day, '0-6', weekdays);
  return nth ? `${ordinals[Number(nth)] ?? 'last'} ${name} of the month` : name;
}

function dateText(date: string): string {
  if (date.endsWith('w')) return `the weekday nearest to ${dateText(date.slice(0, -1))}`;
  if (date === 'l') return 'last day of the month';
  return `day ${values(date, '1-31').replace('L', 'last')} of the month`;
}

/** Describes the days on which the schedule runs. Returns '' if it runs every day. */
function dayText(date: string, weekday: string): string {
  if (weekday === '*') return date === '*' ? '' : dateText(date);
  const days = weekday.replace('+', '').split(',').map(weekdayText).join(', ');
  if (date === '*') return days;
  if (!weekday.startsWith('+')) return `${days} and also ${dateText(date)}`;
  const week = ['1-7', '8-14', '15-21', '22-28'].indexOf(date) + 1;
  return week > 0 ? `${ordinals[week]} ${days} of the month` : `${days} if it is ${dateText(date)}`;
}

/** For example, `first Sat of the month at 15:00 (Europe/Berlin)`. */
export function calendarText({ cron, timezone }: Calendar): string {
  const [minute = '*', hour = '*', date = '*', month = '*', weekday = '*'] = cron.toLowerCase().split(' ');
  const time = timeText(minute, hour);
  const days = dayText(date, weekday) || (time.startsWith('every') ? '' : 'daily');
  const in_months = month === '*' ? '' : `in ${values(month, '1-12', months)}`;
  return [days, in_months, time, `(${timezone})`].filter((part) => part !== '').join(' ');
}
