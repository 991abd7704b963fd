/** Scenarios for the jobs of backup schedules. resume.test.ts interrupts each of them at every step. */
import assert from 'node:assert/strict';
import type { ScheduleSettings } from '../../config/backups/backup-schedule.ts';
import { addVault } from './backup-scenarios.ts';
import type { FakeWorld } from './fake-world.ts';
import type { Scenario } from './scenario.ts';

export function putSchedule(w: FakeWorld, more: Partial<ScheduleSettings> = {}): void {
  const schedule = {
    name: 'nightly',
    target: 'vault',
    cron: '30 2 * * *',
    timezone: 'UTC',
    tags: [],
    groups: [],
    keep: { last: 0, daily: 7, weekly: 0, monthly: 0 },
    parallel: 1,
    paused: false,
    due: 9_000,
    period_s: 86_400,
    ...more,
  };
  w.apply({ type: 'backup-schedule-put', time: 1, schedule });
}

function prepare(w: FakeWorld): void {
  addVault(w);
  putSchedule(w);
  for (const name of ['web', 'db']) w.addInstance(name, { up: true });
}

const nightly = (w: FakeWorld) => w.state.get('backup_schedules', 'nightly');
const schedule_name = 'nightly';

export const schedule_scenarios: readonly Scenario[] = [
  {
    name: 'add a backup schedule',
    op: { OP_ID: 'OP_BACKUP_SCHEDULE_ADD', schedule_name, target: 'vault', at: '02:30', all: true },
    prepare: addVault,
    check: (w) => assert.deepEqual([nightly(w)?.cron, nightly(w)!.due % 86_400], ['30 2 * * *', 9_000]),
  },
  {
    name: 'change a backup schedule',
    op: { OP_ID: 'OP_BACKUP_SCHEDULE_SET_PARAMS', schedule_name, keep_last: 2 },
    prepare,
    check: (w) => assert.deepEqual(nightly(w)?.keep, { last: 2, daily: 7, weekly: 0, monthly: 0 }),
  },
  {
    name: 'remove a backup schedule',
    op: { OP_ID: 'OP_BACKUP_SCHEDULE_REMOVE', schedule_name },
    prepare,
    check: (w) => assert.equal(nightly(w), undefined),
  },
  {
    name: 'run a backup schedule',
    op: { OP_ID: 'OP_BACKUP_SCHEDULE_RUN', schedule_name },
    prepare,
    check(w) {
      const backups = w.state.list('jobs').filter(({ ops }) => ops[0]!.input.OP_ID === 'OP_BACKUP_CREATE');
      assert.deepEqual(
        backups.map(({ status }) => status),
        ['success', 'success'],
      );
    },
  },
  {
    name: 'prune backups',
    op: { OP_ID: 'OP_BACKUP_PRUNE', instance_name: 'gone', target: 'vault', keep_last: 1 },
    prepare: addVault,
    check: (w) => assert.deepEqual([...new Set(w.calls.map(({ verb }) => verb))], ['backup.list']),
  },
];
