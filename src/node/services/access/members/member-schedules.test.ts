/** The backup schedules of projects. test/hosts/projects/backups.test.ts prunes real backups. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configRetention } from '../../../../config/backups/backup-coverage.ts';
import { permitByRole } from './member-jobs.ts';
import { addNeighbors, asMember, asRoot, outcomeOf, worldOfOneTenant } from './testing/tenant-world.ts';

const add = {
  OP_ID: 'OP_BACKUP_SCHEDULE_ADD',
  schedule_name: 'new',
  target: 'vault',
  at: '02:30',
  all: true,
  keep_last: 3,
};
const change = { OP_ID: 'OP_BACKUP_SCHEDULE_SET_PARAMS', schedule_name: 'new' };
const limit = (backup_limits: object) => ({
  OP_ID: 'OP_PROJECT_SET_PARAMS',
  project_name: 'shop',
  backup_limits,
});

test('a schedule keeps to the limits, and can still be paused after they were lowered', async () => {
  const world = await worldOfOneTenant();
  await asRoot(world, limit({ schedules: 2, runs_per_day: 2 }), limit({ max_keep: 5 }));
  assert.match(await asMember(world, limit({ max_keep: 6 })), /^403 /);
  assert.match(await asMember(world, { ...add, at: '0 1,2,3 1 * *' }), /allows 2 runs a day/);
  assert.match(await asMember(world, { ...add, keep_daily: 3 }), /would keep 6 .* at most 5/);
  assert.match(await asMember(world, { ...add, keep_last: 0 }), /would keep all/);
  assert.match(await asMember(world, { ...add, at: '0 0,12 * * *' }), /^success/);
  assert.match(await asMember(world, { ...add, schedule_name: 'third', dry_run: true }), /reached its limit/);
  await asRoot(world, limit({ runs_per_day: 1 }));
  assert.match(await asMember(world, { ...change, paused: true }), /^success/);
  assert.match(await asMember(world, { ...change, keep_last: 0, at: 'daily' }), /would keep all/);
  assert.match(await asMember(world, { ...change, paused: false }), /too frequent/);
  for (const wrong of [{ min_keep: 6 }, { min_keep: 0 }, { days: 1 }, { schedules: null }])
    assert.match(await outcomeOf(world, world.submitWith({}, limit(wrong))), /^error .*expected/);
});

test('a timed run has only the rights of its project', async () => {
  const world = await addNeighbors(await worldOfOneTenant());
  const { state } = world;
  await asMember(world, add);
  const { due } = state.get('backup_schedules', 'new')!;
  world.apply({ type: 'backup-schedule-due', time: 1, name: 'new', if_due: due, due: due + 1, run: true });
  const { job } = state.get('backup_schedules', 'new')!.last_run!;
  assert.match(await outcomeOf(world, job), /^success .*backing up 1 instance /);
  const { uuid } = state.get('projects', 'shop')!;
  assert.deepEqual([world.job(job).project, world.job(job + 1).project], [uuid, uuid]);
  assert.equal(configRetention(state, 'vault'), null);
});

test('a run shares its job with no other opcode', async () => {
  const { state } = await worldOfOneTenant();
  const who = {
    token: { name: 'a', uuid: 'a', rights: [] },
    roles: new Map([['shop', 'admin' as const]]),
    state,
  };
  const run = { OP_ID: 'OP_BACKUP_SCHEDULE_RUN', schedule_name: 'own-schedule' };
  assert.throws(() => permitByRole(who, [run, add]), /together with other opcodes/);
});

test('limits that have their defaults again are not stored', async () => {
  const world = await worldOfOneTenant();
  await asRoot(world, limit({ min_keep: 2 }), limit({ min_keep: 1 }));
  assert.equal(world.state.get('projects', 'shop')!.backup_limits, undefined);
});
