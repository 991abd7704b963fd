/**
 * Takes running jobs out of the way of urgent repairs, which are those of guests that are not working
 * (docs/reference/repair.md). An interruption is an ordinary cancellation, so the job is rolled back with all
 * of its fencing, or gets a limited time to finish if it is past its point of no return.
 */

import type { StateView } from '../../config/api.ts';
import { type Command, levelHasCommand } from '../../config/commands.ts';
import { cluster_key, jobKey } from '../../config/keys.ts';
import type { Job } from '../../config/model.ts';
import { startTask } from '../../runtime/task.ts';
import { memberText } from '../members/member-text.ts';
import { diskLocks, findInstance } from '../opcodes/common/lookup.ts';
import {
  effectOf,
  holdsForOtherOps,
  hookPhase,
  instanceLock,
  leavesGuestAlone,
  mayInterrupt,
} from './guest-effects.ts';
import { jobLocks } from './job-gate.ts';
import type { LockWish } from './locks.ts';
import { EngineStopped } from './op-result.ts';
import type { RunningJobs, SchedulerParts } from './running-jobs.ts';
import { messageOf } from './session.ts';
import { isUrgentRepair, opcodeOf } from './urgent-repairs.ts';

/** The fields of a waiting job that this module needs. */
interface Waiting {
  readonly job: Job;
  readonly urgent: boolean;
  readonly place: 'gate' | 'queue';
  readonly locks: readonly LockWish[];
}

/**
 * How long a repair waits before it interrupts a job. Within this time a short job ends by itself, and a job
 * that has lost its node fails with its own error message.
 */
const patience_ms = 2_000;
/** After this time, a job that leaves the guest alone no longer waits for anything, such as a resync. */
const completion_ms = 30_000;
const check_interval_ms = 500;

const instanceName = (repair: Job): string => String(repair.ops[0]!.input['instance_name']);

/**
 * Returns the locks of a repair. It does not wait for a possible target node whose lock is held by a job that
 * it cannot interrupt.
 */
export function repairLocks(
  { opcodes, locks }: Pick<SchedulerParts, 'opcodes' | 'locks'>,
  repair: Job,
  state: StateView,
): readonly LockWish[] {
  const wishes = jobLocks(opcodes, repair, state);
  const { OP_ID, target_node } = repair.ops[0]!.input;
  if ((OP_ID !== 'OP_INSTANCE_FAILOVER' && OP_ID !== 'OP_INSTANCE_MIGRATE') || target_node) return wishes;
  const name = instanceName(repair);
  const needed = new Set(diskLocks(state, name, false).map((lock) => lock.name));
  const isTaken = (wish: LockWish): boolean =>
    locks.holders(wish).some((id) => {
      const holder = state.get('jobs', jobKey(id));
      return holder !== undefined && !(isUrgentRepair(repair) && leavesGuestAlone(opcodes, holder, name));
    });
  return wishes.map((wish) => (!needed.has(wish.name) && isTaken(wish) ? { ...wish, if_free: true } : wish));
}

/** Returns the command that cancels a job for automatic repair, and tells its submitter why. */
export function interruption(state: StateView, job: number, because: string, time: number): Command {
  const op = state.get('jobs', jobKey(job))?.ops.findIndex(({ status }) => status === 'running') ?? -1;
  const text = memberText(state, job, `this job is interrupted, because ${because}`);
  const cancel = { type: 'job-cancel', time, job, or_ended: true } as const;
  if (op < 0) return { ...cancel, why: text };
  return {
    type: 'batch',
    time,
    commands: [{ type: 'op-log', time, job, op, kind: 'warning', text }, cancel],
  };
}

/** Returns a function that the scheduler must call after each scheduling pass. */
export function createInterruptions(
  { session, opcodes, locks }: SchedulerParts,
  waiting: ReadonlyMap<number, Waiting>,
  running: Pick<RunningJobs, 'unlock' | 'runners'>,
): () => void {
  const { ports } = session;
  const { state } = ports;
  /** The time at which each repair was first seen waiting. */
  const since_ms = new WeakMap<Waiting, number>();
  /** The jobs for which a cancellation or an unlock has been proposed and is not decided yet. */
  const interrupting = new Set<number>();

  function cancel(holder: Job, repair: Job): Promise<unknown> {
    const verb = opcodeOf(repair) === 'OP_INSTANCE_MIGRATE' ? 'migrate' : 'start';
    const because = `repair job ${repair.id} must ${verb} instance ${instanceName(repair)}`;
    return session.propose(interruption(state, holder.id, because, ports.wall_s()));
  }

  /**
   * Cancels the job that holds the lock. If that job is in its post hooks, they continue and the job only
   * releases the lock. Returns null if there is nothing more to do.
   */
  function interrupt(holder: Job, repair: Job, lock: string): Promise<unknown> | null {
    const is_last_op = holder.ops.at(-1)!.start_timestamp !== null;
    const level = state.get('cluster', cluster_key)?.feature_level ?? 1;
    if ((is_last_op || holder.cancel_requested) && hookPhase(state, holder) === 'post')
      return levelHasCommand(level, 'job-unlock') ? running.unlock(holder.id, [lock]) : null;
    // If the current op does not need the instance, release the lock instead. The op may hang in a step that
    // a cancellation cannot end.
    const name = instanceName(repair);
    const is_spare = lock === instanceLock(name) && holdsForOtherOps(opcodes, state, holder, name);
    if ((is_last_op || holder.cancel_requested) && is_spare && levelHasCommand(level, 'job-unlock'))
      return running.unlock(holder.id, [lock]);
    return holder.cancel_requested ? null : cancel(holder, repair);
  }

  function clearWay({ job: repair, locks: wishes }: Waiting, waited_ms: number): void {
    const instance = findInstance(state, instanceName(repair));
    if (instance === undefined) return;
    const { name, uuid, owner } = instance;
    const is_lost =
      ports.evidence(owner.node, uuid) !== null || state.get('nodes', owner.node)?.boot !== owner.boot;
    for (const wish of wishes.filter(({ if_free }) => !if_free)) {
      for (const id of locks.holders(wish)) {
        const holder = state.get('jobs', jobKey(id));
        if (holder === undefined || holder.locks.length === 0 || interrupting.has(id)) continue;
        const has_instance = wish.name === instanceLock(name);
        const effect = effectOf(opcodes, state, holder, name);
        if (!mayInterrupt(effect, is_lost && has_instance)) continue;
        if (effect === 'none' && holder.cancel_requested && waited_ms >= completion_ms) {
          running.runners.get(id)?.cutShort();
          session.changed();
        }
        const proposal = interrupt(holder, repair, wish.name);
        if (proposal === null) continue;
        interrupting.add(id);
        proposal
          .catch((error: unknown) => {
            if (!(error instanceof EngineStopped))
              ports.log('debug', `job ${id} was not interrupted: ${messageOf(error)}`);
          })
          .finally(() => interrupting.delete(id));
      }
    }
  }

  function checkRepairs(): number | null {
    if (!session.live) return null;
    const repairs = [...waiting.values()].filter(({ urgent, place }) => urgent && place === 'queue');
    if (repairs.length === 0) return null;
    const now_ms = ports.now_ms();
    for (const repair of repairs) {
      if (!since_ms.has(repair)) since_ms.set(repair, now_ms);
      const waited_ms = now_ms - since_ms.get(repair)!;
      if (waited_ms >= patience_ms) clearWay(repair, waited_ms);
    }
    return check_interval_ms;
  }

  const task = startTask(ports, null, { run: checkRepairs });
  return () => {
    if (task.isIdle()) task.wake();
  };
}
