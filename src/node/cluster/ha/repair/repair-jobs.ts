/**
 * Submits the repair jobs of instances and tracks how they end. Repeating a submission whose outcome is
 * unknown creates no second job, because the request ID stays the same unless the Raft term, the instance's
 * epoch, the symptom or the opcode has changed.
 */
import { attemptKey } from '../../../../config/ha/repair-attempts.ts';
import { jobKey } from '../../../../config/keys.ts';
import type { Instance, Job } from '../../../../config/model.ts';
import { createSharedEntries } from '../../../../ops/engine/shared-entries.ts';
import { causeOfRepair, repairPriority, repairRequestId } from '../../../../ops/engine/urgent-repairs.ts';
import { endingReasons, reportedEnding } from '../../../../ops/guest-endings.ts';
import { type HaPorts, instanceName } from '../ha-ports.ts';
import type { HaAction } from '../ha-types.ts';
import { forgetRemoved } from '../job-watch.ts';
import type { Attempt, Attempts } from '../world.ts';
import { createAttemptWriter, loadAttempts } from './attempt-store.ts';
import { type AttemptsView, attemptOf, updateAttempts } from './attempts.ts';

type Repair = Extract<HaAction, { type: 'repair' }>;

export interface RepairJobs {
  /** Submits the job of an action, and counts it as an attempt. */
  repair(action: Repair): Promise<void>;
  /** Notes how earlier attempts have ended. Call it before each decision. */
  review(seen: AttemptsView): void;
  attempts(): Attempts;
}

export function createRepairJobs(ports: HaPorts, term: number): RepairJobs {
  const { env, state } = ports;
  let attempts = loadAttempts(state, env.now_ms());
  const store = createAttemptWriter(ports);
  /** The nodes' reports on which the current repair decision is based. */
  let live: AttemptsView['live'] = new Map();
  /** How many repair jobs this leader has seen for each instance. */
  const submitted = new Map<string, number>();
  const entries = createSharedEntries(ports.propose, () => state.count('nodes'));

  function count(instance: Instance, job: Job): Attempt {
    const key = attemptKey(instance.uuid, causeOfRepair(job));
    const before = attempts.get(key);
    if (before !== undefined && before.job >= job.id) return before;
    const attempt = attemptOf(job, instance, before, env.now_ms());
    attempts.set(key, attempt);
    submitted.set(instance.uuid, (submitted.get(instance.uuid) ?? 0) + 1);
    return attempt;
  }

  async function repair({ instance: uuid, op, cause, reason, is_urgent }: Repair): Promise<void> {
    const instance = state.get('instances', uuid);
    if (!instance) return;
    const serial = (submitted.get(uuid) ?? 0) + 1;
    const time_ns = Math.round(env.wall_s() * 1e9);
    const ending = reportedEnding(instance, live.get(instance.owner.node));
    // Jobs that are submitted in the same turn of the event loop share one Raft entry.
    queueMicrotask(entries.flush);
    const { value } = await entries.add({
      type: 'job-submit',
      time: env.wall_s(),
      request_id: repairRequestId(instance, `${term}:${serial}:${op.OP_ID}`, cause),
      jobs: [
        {
          ops: [{ ...op, instance_name: instance.name }],
          priority: repairPriority(op, is_urgent),
          depends: [],
          reason: [['skein:repair', reason, time_ns], ...endingReasons(ending, time_ns)],
        },
      ],
    });
    const id = (value as readonly number[])[0]!;
    const job = state.get('jobs', jobKey(id));
    const attempt = job && count(instance, job);
    submitted.set(uuid, serial);
    const fields = { instance: instance.name, op: op.OP_ID, job: id, count: attempt?.count, why: reason };
    env.log('warn', 'repair', fields);
  }

  function review(seen: AttemptsView): void {
    live = seen.live;
    // These include the jobs of earlier leaders, and submissions whose outcome was unknown.
    for (const [uuid, job] of seen.jobs?.pending ?? []) {
      const instance = state.get('instances', uuid);
      if (instance?.admin_state === 'up') count(instance, job);
    }
    const before = attempts;
    attempts = updateAttempts(before, seen);
    for (const [key, { instance, count, state: now, job }] of attempts)
      if (now === 'failed' && before.get(key)?.state !== 'failed')
        env.log('warn', 'repair failed, or the instance stopped again; retrying later', {
          instance: instanceName(state, instance),
          job,
          count,
        });
    forgetRemoved(state, submitted);
    store(attempts);
  }

  return { repair, review, attempts: () => attempts };
}
