import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { cronOf, nextRun } from './calendar.ts';
import { splitTimezone } from './calendar-event.ts';

const analyze = '/usr/bin/systemd-analyze';

test('a calendar event runs when systemd would run it', {
  skip: !existsSync(analyze) && 'needs systemd',
}, () => {
  for (const given of [
    'mon..fri 02:00',
    '*-*-* 02:00',
    '02:00:00',
    'Saturday..Sunday',
    'Wed, 17:48',
    '*:0/15',
    '2,22:30',
    'mon..wed,fri 8..17/4,22:5/20',
    'sat *-1..7 15:00',
    '*-*~01',
    'Fri *-*~07/1 3:00',
    '*-02/3-01',
    'quarterly',
    'semiannually',
    'yearly',
    'minutely',
    'daily UTC',
    'Mon..Sun 04:00 Asia/Tokyo',
  ]) {
    let now_s = 1_800_000_000;
    const args = ['calendar', '--iterations=9', `--base-time=@${now_s}`, given];
    const said = execFileSync(analyze, args, { env: { TZ: 'UTC' }, encoding: 'utf8' });
    const runs = [...said.matchAll(/(\d{4}-\d\d-\d\d) (\S+) UTC/g)];
    assert.equal(runs.length, 9, said);
    const { time, timezone } = splitTimezone(given);
    for (const [, date, clock] of runs) {
      now_s = nextRun({ cron: cronOf(time), timezone: timezone ?? 'UTC' }, now_s);
      assert.equal(new Date(now_s * 1000).toISOString(), `${date}T${clock}.000Z`, given);
    }
  }
});

test('the short forms of Proxmox VE are read, and an event that cannot be followed is refused', () => {
  assert.deepEqual(['*/30', '*/2:00', 'mon..fri */10'].map(cronOf), [
    '*/30 * * * *',
    '0 */2 * * *',
    '*/10 * * * mon-fri',
  ]);
  for (const cron of ['sat *-1..7', '*-*~1', 'fri *-*~7/1'].map(cronOf))
    assert.equal(cronOf(cron).toLowerCase(), cron.toLowerCase());
  assert.throws(() => cronOf('02:00:30'), /whole minutes/);
  assert.throws(() => cronOf('2030-01-01'), /every year/);
  assert.throws(() => cronOf('*-*~03'), /last day/);
  for (const text of ['2', '2.30', '2:', 'mon..']) assert.throws(() => cronOf(text), /expected a time/, text);
});
