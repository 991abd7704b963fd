import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stepKey } from '../../../../config/keys.ts';
import { stateOf } from '../../../../ops/testing/placement-state.ts';
import type { VerbName } from '../../../../ops/verbs/node-verbs.ts';
import { createRunningActs } from '../../../base/steps/running-acts.ts';
import type { ActionContext } from '../../../base/steps/types.ts';
import type { Probe, ProbeWorld } from '../probe.ts';
import { createScheduleProbe } from './schedule-probe.ts';
import { createTransferProbe } from './transfer-probe.ts';

const steps = new Map([
  [stepKey(7, 0, 1), { job: 7, status: 'open', verb: 'backup.create', args: { target: 'nas' } }],
]);

/**
 * Runs the probe twice, 50 s apart. The first run must report nothing. Returns the problems of the second.
 */
async function said(
  create: (world: ProbeWorld) => Probe,
  parts: object,
  between = (): void => undefined,
): Promise<string> {
  let now_ms = 0;
  const probe = create({ env: { now_ms: () => now_ms, wall_s: () => 100 }, ...parts } as ProbeWorld);
  assert.deepEqual(await probe.run(false), []);
  between();
  now_ms = 50_000;
  return (await probe.run(false)).map(({ text }) => text).join();
}

function ofTransfer(verb: VerbName, first_mib: number | null, then_mib: number | null): Promise<string> {
  const acts = createRunningActs(() => () => undefined);
  let context: ActionContext;
  void acts.join(
    { job: 7, op: 0, step: 1, undo: false },
    verb,
    () => undefined,
    (ctx) => {
      context = ctx;
      return new Promise(() => undefined);
    },
  );
  const note = (mib: number | null): void => {
    if (mib !== null)
      context.progress({ text: '', done: mib << 20, total: 9 << 20, unit: 'bytes', eta_s: null });
  };
  note(first_mib);
  return said(createTransferProbe, { state: stateOf({ steps } as never), runningSteps: acts.progress }, () =>
    note(then_mib),
  );
}

test('a transfer without progress is stalled, and names what it waits for', async () => {
  assert.match(
    await ofTransfer('backup.create', 3, null),
    /job 7.*after 3 MiB: it waits for the backup target nas/,
  );
  assert.match(await ofTransfer('backup.create', null, null), /stalled/);
  assert.match(await ofTransfer('instance.send', 3, 3), /migration.*stalled/);
});

test('work that advances, flushes or is no transfer is not stalled', async () => {
  assert.equal(await ofTransfer('instance.send', 3, 4), '');
  assert.equal(await ofTransfer('backup.create', 3, 3), '');
  assert.equal(await ofTransfer('backup.create', 9, null), '');
  assert.equal(await ofTransfer('instance.stop', null, null), '');
});

function ofSchedule(statuses: readonly string[], why: string | Error, due = 200): Promise<string> {
  const job = {
    ops: [{ input: { OP_ID: 'OP_BACKUP_CREATE' } }],
    reason: [['skein', 'backup schedule nightly', 0]],
  };
  const jobs = new Map(statuses.map((status, at) => [String(at), { ...job, id: at + 1, status }]));
  const backup_schedules = new Map([['nightly', { name: 'nightly', due, paused: false }]]);
  const ask = async () => (why instanceof Error ? Promise.reject(why) : { why });
  return said(createScheduleProbe, { state: stateOf({ jobs, steps, backup_schedules } as never), ask });
}

test('the leader reports a schedule that cannot begin, unless it waits for a transfer', async () => {
  assert.match(
    await ofSchedule(['waiting'], 'waits for instance/web (job 9)'),
    /nightly stalled: job 1 waits for instance/,
  );
  assert.match(await ofSchedule([], '', 50), /cannot be submitted/);
  assert.equal(await ofSchedule([], ''), '');
  assert.equal(await ofSchedule(['waiting'], 'waits for instance/web (job 7)'), '');
  assert.equal(await ofSchedule(['running', 'queued'], 'waits for job 1 to end'), '');
  assert.equal(await ofSchedule(['waiting'], new Error('not the leader')), '');
});
