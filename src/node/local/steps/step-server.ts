/**
 * The node's side of a step: what is checked before it acts, that it acts once per key, and that an act whose
 * step is over ends.
 *
 * A call carries its key, the leader's term and the index of its *step begun* entry. The node first applies
 * to there, then checks that this very step is still open, that the caller's term is not superseded, and, for
 * a verb that writes disks or starts guests, that its own lease lives; so a call that was delayed on the way
 * finds nothing to do.
 *
 * An act belongs to its step in the log, not to the call that began it: a caller that goes away (a leader
 * that died or lost the lead) ends nothing, because the next leader joins the same act. It is ended when the
 * log says that its step is over, when the operation is being rolled back here, and, if it writes disks, when
 * the lease has run out.
 */

import { cluster_key, stepKey } from '../../../config/keys.ts';
import { isDiskFull } from '../../../drivers/process/data-reserve.ts';
import { DriverError } from '../../../drivers/types.ts';
import { because, hasReason, infoOf, withInfo } from '../../../errors/error-info.ts';
import { receivedInfo } from '../../../errors/received.ts';
import { storesReasons } from '../../../ops/engine/op-result.ts';
import type { Progress, StepKey } from '../../../ops/types.ts';
import { verbTraits } from '../../../ops/verbs/node-verbs.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { StepCall } from '../../base/peer-calls.ts';
import type { Journal, Outcome, Undo } from '../../base/steps/journal.ts';
import { type ActProgress, createRunningActs } from '../../base/steps/running-acts.ts';
import type { ActionContext, Actions, ActionWorld } from '../../base/steps/types.ts';

/** Thrown when there is nothing to do for this call; `code` travels to the caller. */
export class StepRefused extends Error {
  readonly code = 'refused';
}

export interface StepServer {
  /** Resolves with the verb's result; rejects with code `failed` (the driver's words) or `refused`. */
  serve(call: StepCall, onProgress: (progress: Progress) => void): Promise<unknown>;
  running(): readonly ActProgress[];
  /** Entries were applied: acts whose step is over are ended. */
  wake(): void;
  /** The lease has run out: programs that write disks are ended. */
  leaseLost(): void;
  /**
   * This host leaves the cluster: everything is ended and nothing begun any more. Resolves when nothing runs.
   */
  close(reason: string): Promise<void>;
}

export interface StepServerDeps {
  readonly world: ActionWorld;
  readonly journal: Journal;
  readonly actions: Actions;
  /** The highest term this replica knows. */
  term(): number;
  waitApplied(index: number, timeout_ms: number): Promise<void>;
  /** Called when a step has ended: live data changed. */
  acted(): void;
}

export class StepFailed extends Error {
  readonly code = 'failed';
}

/** Longest wait for the own replica to reach a call's index. */
export const catch_up_timeout_ms = 30_000;
/** Longest wait of an undo for the acts it ends; the caller tries again after it. */
const end_timeout_ms = 15_000;

const catch_up_poll_ms = 100;

/** Resolves when this node's replica has caught up with its lease, or at the deadline. */
async function untilCurrent(world: ActionWorld, deadline_ms: number, signal?: AbortSignal): Promise<void> {
  while (world.isCatchingUp() && world.env.now_ms() < deadline_ms && !signal?.aborted)
    await sleep(world.env, catch_up_poll_ms);
}

/** On a busy cluster, a node can fall behind the log in the middle of a step. */
async function actWhenCurrent(
  actions: Actions,
  world: ActionWorld,
  call: StepCall,
  ctx: ActionContext,
): Promise<unknown> {
  const action = actions[call.verb] as (w: ActionWorld, a: unknown, c: ActionContext) => Promise<unknown>;
  const deadline_ms = world.env.now_ms() + catch_up_timeout_ms;
  for (;;) {
    try {
      return await action(world, call.args, ctx);
    } catch (error) {
      if (!verbTraits(call.verb).repeatable || !hasReason(error, 'catching-up')) throw error;
      await sleep(world.env, catch_up_poll_ms);
      await untilCurrent(world, deadline_ms, ctx.signal);
      if (ctx.signal.aborted || world.env.now_ms() >= deadline_ms) throw error;
    }
  }
}

export function createStepServer(deps: StepServerDeps): StepServer {
  const { world, journal, actions } = deps;
  const acts = createRunningActs(world.env.after);
  let closed: string | null = null;

  /** Returns why the call is outdated or is not for this node, or null. */
  function staleness(call: StepCall): string | null {
    if (closed !== null) return closed;
    if (call.term < deps.term())
      return `the call is from a former leader (term ${call.term}; the current term is ${deps.term()})`;
    const { job, op, step } = call.key;
    const recorded = world.state.get('steps', stepKey(job, op, step));
    if (!recorded) return `job ${job} has no open step ${op}/${step}`;
    if (recorded.node !== world.node_uuid) return `step ${op}/${step} of job ${job} is for another node`;
    if (call.key.undo ? recorded.status === 'undone' : recorded.status !== 'open')
      return `step ${op}/${step} of job ${job} is ${recorded.status}`;
    const verb = call.key.undo ? recorded.undo?.verb : recorded.verb;
    if (verb !== call.verb)
      return `step ${op}/${step} of job ${job} is ${verb}, but the call is for ${call.verb}`;
    return null;
  }

  /** A call that only joins a running action needs no lease of its own. */
  const needsLease = ({ verb, key }: StepCall): boolean => Boolean(verbTraits(verb).lease) && !acts.has(key);

  function check(call: StepCall): void {
    const stale = staleness(call);
    if (stale !== null) throw new StepRefused(stale);
    const no_lease = needsLease(call) ? world.mayStart() : null;
    if (no_lease !== null) throw new StepRefused(`${call.verb} needs a lease: ${no_lease}`);
  }

  /** Kept with the key: when the job has ended the log has it no more. */
  function undoOf({ job, op, step, undo }: StepKey): Undo | undefined {
    const recorded = world.state.get('steps', stepKey(job, op, step));
    const generation = world.state.get('cluster', cluster_key)?.generation;
    if (undo || !recorded?.undo || generation === undefined) return undefined;
    return { ...recorded.undo, generation };
  }

  async function act(call: StepCall, ctx: ActionContext): Promise<Outcome> {
    try {
      // Its key was written, which may have taken long; the outcome is kept, so only what stays true is asked
      // again.
      if (ctx.signal.aborted) return { ok: false, message: String(ctx.signal.reason) };
      return { ok: true, value: (await actWhenCurrent(actions, world, call, ctx)) ?? null };
    } catch (error) {
      const hint = error instanceof DriverError && error.hint !== '' ? ` (${error.hint})` : '';
      if (ctx.signal.aborted && error === ctx.signal.reason) return { ok: false, message: String(error) };
      const why = ctx.signal.aborted ? `${String(ctx.signal.reason)}: ` : '';
      const message = `${why}${(error as Error).message}${hint}`;
      if (!storesReasons(world.state)) return { ok: false, message };
      const is_full = hasReason(error, 'other') && isDiskFull(error);
      return { ok: false, message, info: is_full ? because('no-space') : infoOf(error) };
    } finally {
      deps.acted();
    }
  }

  /** Nothing of an op may still be at work on this node when it is undone here. */
  async function endForwardActs(key: StepKey): Promise<void> {
    const left = await acts.end(
      (running) => running.job === key.job && running.op === key.op && !running.undo,
      'the operation is being rolled back',
      end_timeout_ms,
    );
    if (left > 0)
      throw new StepRefused(`job ${key.job} op ${key.op} still has unfinished steps on this node (${left})`);
  }

  return {
    async serve(call, onProgress) {
      await deps.waitApplied(call.index, catch_up_timeout_ms);
      if (staleness(call) === null && needsLease(call) && world.isCatchingUp())
        await untilCurrent(world, world.env.now_ms() + catch_up_timeout_ms);
      check(call);
      if (call.key.undo) {
        await endForwardActs(call.key);
        check(call);
      }
      // No wait between the check and here: an undo that comes later finds the act among the running ones.
      const outcome = await acts.join(call.key, call.verb, onProgress, (ctx) =>
        journal.once(call.key, call.verb, () => act(call, ctx), undoOf(call.key)),
      );
      if (!outcome.ok)
        throw withInfo(new StepFailed(outcome.message), receivedInfo(outcome.info, outcome.message));
      return outcome.value;
    },
    running: acts.progress,
    wake() {
      acts.abort((key, verb) => {
        if (key.undo && !verbTraits(verb).deletes) return null;
        const status = world.state.get('steps', stepKey(key.job, key.op, key.step))?.status ?? 'gone';
        const is_due = key.undo ? status !== 'undone' && status !== 'gone' : status === 'open';
        return is_due ? null : `its step is ${status}`;
      });
    },
    leaseLost() {
      acts.abort((_key, verb) => (verbTraits(verb).writes ? 'this node lost its lease' : null));
    },
    async close(reason) {
      closed = reason;
      await acts.end(() => true, reason, end_timeout_ms);
    },
  };
}
