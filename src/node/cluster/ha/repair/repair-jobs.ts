/**
 * Submits the repair jobs of instances and tracks how they end, for the back-off. Repeating a submission
 * whose outcome is unknown creates no second job, because the request ID stays the same unless the Raft term,
 * the instance's epoch (its ownership counter) or the opcode has changed.
 */
import type { StateView } from '../../../../config/api.ts';
import { jobKey } from '../../../../config/keys.ts';
import type { OpInput } from '../../../../config/model.ts';
import { createSharedEntries } from '../../../../ops/engine/shared-entries.ts';
import { repairRequestId } from '../../../../ops/engine/urgent-repairs.ts';
import { endingReasons, reportedEnding } from '../../../../ops/guest-endings.ts';
import { attempt, type HaPorts, instanceName, nodeName } from '../ha-ports.ts';
import type { HaAction } from '../ha-types.ts';
import { forgetRemoved } from '../job-watch.ts';
import { type CopyAttempts, copiesToReplace, updateCopyAttempts } from '../secondary-replicas.ts';
import type { HaWorld } from '../world.ts';
import {
  type Attempt,
  type AttemptsView,
  failuresOf,
  nodeStatesKey,
  retryDelayMs,
  updateAttempts,
  withoutDelays,
} from './attempts.ts';

/** An action whose purpose is to get an instance running. */
type Repair = Extract<HaAction, { type: 'failover' | 'remake' | 'start' }>;

export interface RepairJobs {
  /**
   * Submits a job whose outcome is not tracked here. Resolves with its id, or null if the instance is gone.
   * @param count The number of consecutive attempts, including this one.
   */
  submit(instance_uuid: string, op: OpInput, why: string, count: number): Promise<number | null>;
  /** Submits the job of an action, and counts it as an attempt. */
  repair(action: Repair): Promise<void>;
  /** Notes how earlier attempts have ended, and returns the failures. Call it before each decision. */
  review(seen: AttemptsView): HaWorld['failures'];
  /** Replaces lost secondary replicas of mirrored disks, whose guests keep running. */
  replaceSecondaries(seen: HaWorld): Promise<void>;
  /** UUIDs of the instances whose attempts are tracked. */
  tracked(): readonly string[];
}

function repairOp(state: StateView, action: Repair): OpInput {
  const instance_name = instanceName(state, action.instance);
  switch (action.type) {
    case 'failover':
      if (action.live) return { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name, skein_repair: true };
      return {
        OP_ID: 'OP_INSTANCE_FAILOVER',
        instance_name,
        ...(action.target ? { target_node: nodeName(state, action.target) } : {}),
        ...(action.shutdown_timeout_s ? { shutdown_timeout: action.shutdown_timeout_s } : {}),
        ...(action.does_not_start && { skein_cause: 'does-not-start' }),
        skein_repair: true,
      };
    case 'remake':
      return { OP_ID: 'OP_INSTANCE_REMAKE', instance_name, skein_repair: true };
    case 'start':
      return { OP_ID: 'OP_INSTANCE_STARTUP', instance_name, no_remember: true, skein_repair: true };
  }
}

export function createRepairJobs(ports: HaPorts, term: number): RepairJobs {
  const { env, state } = ports;
  let attempts = new Map<string, Attempt>();
  /**
   * A summary of the nodes' states at the last review, or null if it had no attempts. A change cancels the
   * back-offs in `attempts`.
   */
  let standing: string | null = null;
  /** The nodes' reports on which the current repair decision is based. */
  let live: AttemptsView['live'] = new Map();
  let copies: CopyAttempts = new Map();
  /**
   * How many jobs this leader has submitted for each instance. A submission with an unknown outcome is not
   * counted.
   */
  const submitted = new Map<string, number>();
  const entries = createSharedEntries(ports.propose, () => state.count('nodes'));

  async function submit(
    instance_uuid: string,
    op: OpInput,
    why: string,
    count: number,
  ): Promise<number | null> {
    const instance = state.get('instances', instance_uuid);
    if (!instance) return null;
    const serial = (submitted.get(instance_uuid) ?? 0) + 1;
    const time_ns = Math.round(env.wall_s() * 1e9);
    const ending = reportedEnding(instance, live.get(instance.owner.node));
    // Jobs that are submitted in the same turn of the event loop share one Raft entry.
    queueMicrotask(entries.flush);
    const { value } = await entries.add({
      type: 'job-submit',
      time: env.wall_s(),
      request_id: repairRequestId(instance, `${term}:${serial}:${op.OP_ID}`),
      jobs: [
        {
          ops: [op],
          priority: -10,
          depends: [],
          reason: [['skein:repair', why, time_ns], ...endingReasons(ending, time_ns)],
        },
      ],
    });
    const job = (value as readonly number[])[0]!;
    submitted.set(instance_uuid, serial);
    env.log('warn', 'repair', { instance: instance.name, op: op.OP_ID, job, count, why });
    return job;
  }

  async function repair(action: Repair): Promise<void> {
    const { instance, reason } = action;
    const before = attempts.get(instance);
    const goes_elsewhere = action.type === 'failover' && action.does_not_start === true;
    const count = Math.max(1, (before?.count ?? 0) + (goes_elsewhere ? 0 : 1));
    const node = state.get('instances', instance)?.owner.node ?? '';
    const job = await submit(instance, repairOp(state, action), reason, count);
    if (job === null) return;
    attempts.set(instance, {
      job,
      count,
      state: 'running',
      at_ms: env.now_ms(),
      ...(action.type === 'start' && { is_in_place: true }),
      ...(goes_elsewhere ? { left: node } : before?.left !== undefined && { left: before.left }),
    });
  }

  function review(seen: AttemptsView): HaWorld['failures'] {
    live = seen.live;
    const before = attempts;
    attempts = new Map(updateAttempts(before, seen));
    for (const [uuid, { count, state: now, job }] of attempts) {
      if (now !== 'failed' || before.get(uuid)?.state === 'failed') continue;
      const wait_ms = retryDelayMs(count);
      env.log('warn', 'repair failed, or the instance stopped again; retrying later', {
        instance: instanceName(state, uuid),
        job,
        count,
        wait_ms,
      });
    }
    const now = attempts.size === 0 ? null : nodeStatesKey(seen);
    if (standing !== null && now !== standing) attempts = withoutDelays(attempts);
    standing = now;
    forgetRemoved(state, submitted);
    return failuresOf(attempts);
  }

  async function replaceSecondaries(seen: HaWorld): Promise<void> {
    copies = updateCopyAttempts(copies, seen.now_ms, (id) => state.get('jobs', jobKey(id)));
    for (const { instance, reason } of copiesToReplace(seen, copies)) {
      if (ports.stopped()) return;
      const op = {
        OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
        instance_name: instanceName(state, instance),
        mode: 'replace_new_secondary',
        skein_repair: true,
      };
      await attempt(ports, 'replace-disks', async () => {
        const count = (copies.get(instance)?.count ?? 0) + 1;
        const job = await submit(instance, op, reason, count);
        if (job !== null) copies = new Map(copies).set(instance, { job, count, failed_at_ms: null });
      });
    }
  }

  const tracked = (): readonly string[] => [...attempts.keys(), ...copies.keys()];
  return { submit, repair, review, replaceSecondaries, tracked };
}
