import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cronOf } from './calendar.ts';
import { calendarText } from './calendar-text.ts';

test('a time is described in words, with its time zone', () => {
  for (const [given, expected] of Object.entries({
    '02:30': 'daily at 02:30',
    'sat,sun 4,16:00': 'Sat, Sun at 04:00, 16:00',
    hourly: 'every hour at minute 0',
    '*/15': 'every 15 minutes',
    '*/25': 'every hour at minute 0-59 in steps of 25',
    'mon..fri 8..17:0/30': 'Mon-Fri every 30 minutes in hours 8-17',
    '0 8-18/2 * * 1-5': 'Mon-Fri at minute 0 of hours 8-18 in steps of 2',
    'sat *-*-1..7 15:00': 'first Sat of the month at 15:00',
    'fri *-*-13': 'Fri if it is day 13 of the month at 00:00',
    '0 0 13 * 5': 'Fri and also day 13 of the month at 00:00',
    '*-*~01': 'last day of the month at 00:00',
    'fri *-*~07/1': 'last Fri of the month at 00:00',
    '0 1 * * 0#2': 'second Sun of the month at 01:00',
    quarterly: 'day 1 of the month in Jan, Apr, Jul, Oct at 00:00',
  }))
    assert.equal(calendarText({ cron: cronOf(given), timezone: 'Asia/Tokyo' }), `${expected} (Asia/Tokyo)`);
});
