import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideRun } from '../../planning/backup-scheduler.ts';
import { cronOf, longestGap, nextRun } from './calendar.ts';
import { expiredBackups } from './retention.ts';

const at = (iso: string) => Date.parse(iso) / 1000;
const iso = (time: number) => new Date(time * 1000).toISOString().slice(0, 16);

test('times are read as people write them', () => {
  const given = [
    '02:30',
    ' 2:05 ',
    'Sat,Sun  23:00',
    'mon-fri 18:00',
    '@daily',
    'hourly',
    '*/15 8-18 * * 1-5',
  ];
  assert.deepEqual(given.map(cronOf), [
    '30 2 * * *',
    '5 2 * * *',
    '0 23 * * sat,sun',
    '0 18 * * mon-fri',
    '0 0 * * *',
    '0 * * * *',
    '*/15 8-18 * * 1-5',
  ]);
  for (const text of ['25:00', 'someday 02:30', '* * * * * *', '2027-01-01T00:00', 'constructor', ''])
    assert.throws(() => cronOf(text), /expected a time such as/, text);
  assert.throws(() => cronOf('0 0 31 2 *'), /no date matches it/);
});

test('a daily schedule runs once on the days on which the clocks change', () => {
  const calendar = { cron: '30 2 * * *', timezone: 'Europe/Berlin' };
  for (const first of ['2027-03-26T12:00Z', '2027-10-29T12:00Z']) {
    const days = [];
    // The next run is computed a moment after each one has started.
    for (let time = at(first); days.length < 4; time += 1) {
      time = nextRun(calendar, time);
      days.push(Math.round((time - at(first)) / 86_400 + 0.25));
    }
    assert.deepEqual(days, [1, 2, 3, 4]);
  }
  assert.equal(
    longestGap({ cron: '0 18 * * mon-fri', timezone: 'UTC' }, at('2027-01-04T00:00Z')),
    3 * 86_400,
  );
});

test('a run starts once, missed runs become one, and a wrong clock does not end the schedule', () => {
  const decide = (due: string, now: string, more = {}, running = false) => {
    const schedule = { cron: '30 2 * * *', timezone: 'UTC', due: at(`${due}Z`), ...more };
    const decision = decideRun(schedule as never, at(`${now}Z`), running);
    return decision && [decision.run, iso(decision.due)];
  };
  assert.equal(decide('2027-01-05T02:30', '2027-01-05T02:29'), null);
  assert.deepEqual(decide('2027-01-05T02:30', '2027-01-05T02:30'), [true, '2027-01-06T02:30']);
  assert.deepEqual(decide('2027-01-01T02:30', '2027-01-05T09:00'), [true, '2027-01-06T02:30']);
  assert.equal(decide('2027-01-05T02:30', '2027-01-05T02:30', {}, true), null);
  assert.equal(decide('2027-01-05T02:30', '2027-01-05T02:30', { paused: true }), null);
  // The previous leader has already started the run of the 5th, and the new leader's clock is a minute
  // behind.
  assert.equal(decide('2027-01-06T02:30', '2027-01-05T02:29'), null);
  assert.deepEqual(decide('2037-01-01T02:30', '2027-01-05T09:00'), [false, '2027-01-06T02:30']);
});

function kept(times: readonly string[], keep: object, timezone = 'UTC') {
  const backups = times.map((id) => ({
    id,
    time: at(`2027-${id.replace('!', '')}Z`),
    damaged: id.endsWith('!'),
  }));
  const expired = expiredBackups(backups, { last: 0, daily: 0, weekly: 0, monthly: 0, ...keep }, timezone);
  return times.filter((id) => !expired.includes(id));
}

test('each rule keeps the newest backup of its periods', () => {
  // The 7th of March is a Sunday.
  const times = ['01-15T02:00', '01-31T02:00', '03-06T02:00', '03-07T23:30', '03-08T02:00', '03-08T14:00'];
  assert.deepEqual(kept(times, {}), times);
  assert.deepEqual(kept(times, { last: 2 }), ['03-08T02:00', '03-08T14:00']);
  assert.deepEqual(kept(times, { daily: 2 }), ['03-07T23:30', '03-08T14:00']);
  assert.deepEqual(kept(times, { daily: 2 }, 'Europe/Berlin'), ['03-06T02:00', '03-08T14:00']);
  assert.deepEqual(kept(times, { weekly: 3 }), ['01-31T02:00', '03-07T23:30', '03-08T14:00']);
  assert.deepEqual(kept(times, { last: 2, monthly: 9 }), ['01-31T02:00', '03-08T02:00', '03-08T14:00']);
});

test('a damaged backup displaces no good one', () => {
  const times = ['01-01T02:00!', '01-02T02:00', '01-03T02:00', '01-04T02:00!'];
  assert.deepEqual(kept(times, { last: 1 }), ['01-03T02:00', '01-04T02:00!']);
  assert.deepEqual(kept(times, { daily: 4 }), times);
});
