import assert from 'node:assert/strict';
import { test } from 'node:test';
import { overdueBackups, retentionOf } from '../../../config/backups/backup-coverage.ts';
import { createBackupScheduler } from '../../planning/backup-scheduler.ts';
import { addVault } from '../../testing/backup-scenarios.ts';
import { createFakeWorld, type FakeWorld } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';
import { putSchedule } from '../../testing/schedule-scenarios.ts';
import { NodeCallError } from '../../types.ts';

function setUp(...names: string[]) {
  const world = createFakeWorld();
  addVault(world);
  return { world, uuids: names.map((name) => world.addInstance(name, { up: true })) };
}

const jobsOf = (world: FakeWorld, id: string) =>
  world.state.list('jobs').filter(({ ops }) => ops[0]!.input.OP_ID === `OP_BACKUP_${id}`);
const run = { OP_ID: 'OP_BACKUP_SCHEDULE_RUN', schedule_name: 'nightly' };

test('two leaders that both find a schedule due start one run', async () => {
  const { world } = setUp('web');
  const ports = world.ports({});
  putSchedule(world, { due: ports.wall_s() + 60 });
  const schedulers = [createBackupScheduler(ports), createBackupScheduler(ports)];
  lead(world, 1);
  await settle(world, () => jobsOf(world, 'SCHEDULE_RUN').some(({ id }) => ended(world, id)));
  for (const scheduler of schedulers) scheduler.stop();
  assert.deepEqual([jobsOf(world, 'SCHEDULE_RUN').length, jobsOf(world, 'CREATE').length], [1, 1]);
  assert.ok(world.state.get('backup_schedules', 'nightly')!.due > ports.wall_s());
});

test('a failed backup is named, is not pruned, and does not stop the others', async () => {
  const { world, uuids } = setUp('a', 'b', 'c');
  putSchedule(world);
  lead(world, 1, {
    call({ verb, args }) {
      if (verb === 'backup.create' && (args as { instance: string }).instance === uuids[0])
        throw new NodeCallError('failed', 'no space left');
    },
  });
  assert.equal(await runOp(world, run), '1 of 3 backups failed: a');
  const jobs = jobsOf(world, 'CREATE');
  assert.deepEqual(
    jobs.map(({ status }) => status),
    ['error', 'success', 'success'],
  );
  assert.deepEqual(
    jobs.map(({ depends }) => depends[0]?.job),
    [undefined, jobs[0]!.id, jobs[1]!.id],
  );
  assert.equal(world.calls.filter(({ verb }) => verb === 'backup.list').length, 2);
});

test('canceling a run cancels its backups', async () => {
  const { world } = setUp('a', 'b');
  putSchedule(world);
  const [id] = world.submit([run]);
  lead(world, 1, {
    call({ verb }) {
      if (verb !== 'backup.create') return;
      world.apply({ type: 'job-cancel', time: 1, job: id!, or_ended: true });
      throw new NodeCallError('failed', 'no space left');
    },
  });
  await settle(world, () => ended(world, id!));
  assert.deepEqual([world.job(id!).status, jobsOf(world, 'CREATE')[1]!.status], ['canceled', 'canceled']);
});

test('no schedule deletes what another one keeps', () => {
  const { world, uuids } = setUp('web');
  const keep = () => retentionOf(world.state, world.state.get('instances', uuids[0]!)!, 'vault');
  const none = { last: 0, daily: 0, weekly: 0, monthly: 0 };
  putSchedule(world);
  putSchedule(world, { name: 'hourly', keep: { ...none, last: 24 } });
  putSchedule(world, { name: 'other', tags: ['absent'], keep: none });
  assert.deepEqual(keep(), { ...none, last: 24, daily: 7 });
  putSchedule(world, { name: 'other', keep: none });
  assert.equal(keep(), null);
});

test('a backup is overdue after its period and half of another, unless the schedule is paused', () => {
  const { world, uuids } = setUp('web');
  putSchedule(world);
  const success = { time: 2e9, job: 1, id: 'x', kind: 'full', size_bytes: 1 } as const;
  world.apply({ type: 'backup-succeeded', time: 2e9, instance: uuids[0]!, target: 'vault', success });
  const overdue = (hours: number) => overdueBackups(world.state, 2e9 + hours * 3600).length;
  assert.deepEqual([overdue(35), overdue(37)], [0, 1]);
  putSchedule(world, { paused: true });
  assert.equal(overdue(37), 0);
});

test('a success that is dated in the future hides no overdue backup', () => {
  const { world, uuids } = setUp('web');
  putSchedule(world);
  const success = { time: 3e9, job: 1, id: 'x', kind: 'full', size_bytes: 1 } as const;
  world.apply({ type: 'backup-succeeded', time: 3e9, instance: uuids[0]!, target: 'vault', success });
  assert.equal(overdueBackups(world.state, 2e9).length, 1);
});
