/** Each action of the Backups page submits the same opcodes as the command that it shows. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startFakeAgent } from '../../cli/testing/fake-agent.ts';
import { cronOf, nextRun } from '../../src/ops/opcodes/schedule/calendar.ts';
import * as schedules from '../../ui/backups/schedule-actions.ts';
import * as targets from '../../ui/backups/target-actions.ts';
import { assertEquivalent } from './equivalence.ts';

const agent = await startFakeAgent();
after(() => agent.close());

const form = {
  name: 'nas',
  kind: 'shared',
  location: '/mnt/nas/',
  node: 'n1',
  region: '',
  access_key: '',
  s3_key_secret: '',
};
const target: targets.Target = { ...form, region: 'eu', timeout: 120, warning: null };

for (const action of [
  targets.addTarget(form),
  targets.addTarget({ ...form, kind: 'local' }),
  targets.modifyTarget(target, 300, { ...form, region: 'us' }),
  targets.addTarget(form, { compress: true }),
  targets.modifyTarget(target, 300, { ...form, region: 'eu' }, { compress: false }),
  targets.takeOverTarget('nas'),
  targets.removeTarget(target),
  schedules.addSchedule('nightly', {
    target: 'nas',
    at: 'sat 02:30',
    timezone: 'UTC',
    all: true,
    keep_daily: 7,
  }),
  schedules.modifySchedule('nightly', { tags: ['a', 'b'], groups: ['rack1'], keep_last: 0 }),
  ...(['Run', 'Pause', 'Resume', 'Remove'] as const).map((verb) => schedules.scheduleAction(verb, 'nightly')),
])
  test(action.title, () => assertEquivalent(agent, action));

test('a secret key is in the job, but not in the command', () => {
  const s3 = { ...form, kind: 's3', s3_key_secret: 'hunter2' };
  for (const { commands, jobs } of [targets.addTarget(s3), targets.modifyTarget(target, 120, s3)]) {
    assert.doesNotMatch(commands.join(), /hunter2/);
    assert.equal(jobs[0]?.[0]?.['s3_key_secret'], 'hunter2');
  }
});

test('an encryption key is in the job, but not in the command', () => {
  const encoding = { encryption_key_secret: 'hunter2', key_saved: true };
  for (const { commands, jobs } of [
    targets.addTarget(form, encoding),
    targets.modifyTarget(target, 120, form, encoding),
  ]) {
    assert.doesNotMatch(commands.join(), /hunter2/);
    assert.partialDeepStrictEqual(jobs[0]?.[0], encoding);
  }
});

test('saving a schedule with its time untouched does not change its next run', () => {
  for (const at of ['2:05', 'mon-fri,sun 18:00', 'hourly', 'sat *-*-1..7 15:00', '*-*~01', 'fri *-*~07/1']) {
    const next = (cron: string): number => nextRun({ cron, timezone: 'UTC' }, 1e9);
    assert.equal(next(cronOf(schedules.editableTime(cronOf(at)))), next(cronOf(at)), at);
  }
});
