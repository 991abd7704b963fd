/**
 * Executes job steps on this node at the request of the leader. It validates each call, runs the step's
 * action at most once for each step key, and aborts an action whose step is over.
 *
 * A call carries the step's key, the leader's term and the index of the Raft log entry that began the step.
 * The node first applies the Raft log up to that index. It then checks that the step is still open and that
 * the caller's term is still current. For an action that writes disks or starts guests, it also checks that
 * its own lease is valid. A call that was delayed in transit is therefore refused.
 *
 * A running action belongs to its step in the Raft log, and not to the call that began it. If the leader dies
 * or loses the leadership, the action continues, and the next leader's call joins it. An action is aborted
 * when the Raft log says that its step is over, or when its operation is being rolled back on this node. An
 * action that writes disks is also aborted when the lease expires.
 */

import { cluster_key, stepKey } from '../../../config/keys.ts';
import { DriverError } from '../../../drivers/types.ts';
import { namedSystemError } from '../../../errors/disk-full.ts';
import { hasReason, infoOf, withInfo } from '../../../errors/error-info.ts';
import { receivedInfo } from '../../../errors/received.ts';
import { storesReasons } from '../../../ops/engine/op-result.ts';
import type { Progress, StepKey } from '../../../ops/types.ts';
import { verbTraits } from '../../../ops/verbs/node-verbs.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { StepCall } from '../../base/peer-calls.ts';
import type { Journal, Outcome, Undo } from '../../base/steps/journal.ts';
import { type ActProgress, createRunningActs } from '../../base/steps/running-acts.ts';
import type { ActionContext, Actions, ActionWorld } from '../../base/steps/types.ts';
import { SlowCleanups } from './slow-cleanups.ts';

/** Thrown when a call must not be executed. `code` is sent to the caller. */
export class StepRefused extends Error {
  readonly code = 'refused';
}

type Question = Pick<StepCall, 'index' | 'verb' | 'args'>;

export interface StepServer {
  /**
   * Resolves to the action's result. Rejects with the code `failed` and the action's error message, or with
   * the code `refused`.
   */
  serve(call: StepCall, onProgress: (progress: Progress) => void): Promise<unknown>;
  /** Runs a read-only verb that belongs to no step. It rejects like `serve`. */
  ask(call: Question, signal: AbortSignal): Promise<unknown>;
  running(): readonly ActProgress[];
  /** Aborts the actions whose step is over. Call it whenever Raft log entries were applied. */
  wake(): void;
  /** Aborts the actions that write to disks. Call it when the lease has expired. */
  leaseLost(): void;
  /**
   * Aborts all actions and refuses new ones, because this host is leaving the cluster. Resolves when no
   * action is running, or after a timeout.
   */
  close(reason: string): Promise<void>;
}

export interface StepServerDeps {
  readonly world: ActionWorld;
  readonly journal: Journal;
  readonly actions: Actions;
  /** Returns the highest Raft term that this node knows. */
  term(): number;
  waitApplied(index: number, timeout_ms: number): Promise<void>;
  /** Is called when an action has ended, because the node's live data may have changed. */
  acted(): void;
}

export class StepFailed extends Error {
  readonly code = 'failed';
}

/** The maximum time to wait until this node has applied the Raft log up to the index of a call. */
export const catch_up_timeout_ms = 30_000;
/**
 * The maximum time that an undo waits for the actions that it has aborted. After that, the caller has to
 * retry.
 */
const end_timeout_ms = 15_000;

const catch_up_poll_ms = 100;

/** Resolves when this node has a lease and has applied the Raft log up to its index, or at the deadline. */
async function untilCurrent(world: ActionWorld, deadline_ms: number, signal?: AbortSignal): Promise<void> {
  while (world.isCatchingUp() && world.env.now_ms() < deadline_ms && !signal?.aborted)
    await sleep(world.env, catch_up_poll_ms);
}

/**
 * Runs the action, and retries a repeatable action that failed because this node's state was not up to date.
 * On a busy cluster, a node can fall behind the Raft log, or renew its lease late, in the middle of a step.
 */
async function actWhenCurrent(
  actions: Actions,
  world: ActionWorld,
  call: Question,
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

function resultOf(outcome: Outcome): unknown {
  if (!outcome.ok)
    throw withInfo(new StepFailed(outcome.message), receivedInfo(outcome.info, outcome.message));
  return outcome.value;
}

export function createStepServer(deps: StepServerDeps): StepServer {
  const { world, journal, actions } = deps;
  const acts = createRunningActs(world.env.after);
  const cleanups = new SlowCleanups(world);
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

  /**
   * Returns the step's undo action. It is stored in the journal with the step's key, because the replicated
   * state no longer has it once the job has ended.
   */
  function undoOf({ job, op, step, undo }: StepKey): Undo | undefined {
    const recorded = world.state.get('steps', stepKey(job, op, step));
    const generation = world.state.get('cluster', cluster_key)?.generation;
    if (undo || !recorded?.undo || generation === undefined) return undefined;
    return { ...recorded.undo, generation };
  }

  async function act(call: Question, ctx: ActionContext): Promise<Outcome> {
    try {
      // Writing the step's key to the journal may have taken a long time, so check again. The outcome is
      // stored permanently, so only the abort is checked here, which unlike other conditions cannot be
      // reversed.
      if (ctx.signal.aborted) return { ok: false, message: String(ctx.signal.reason) };
      return { ok: true, value: (await actWhenCurrent(actions, world, call, ctx)) ?? null };
    } catch (error) {
      const hint = error instanceof DriverError && error.hint !== '' ? ` (${error.hint})` : '';
      if (ctx.signal.aborted && error === ctx.signal.reason) return { ok: false, message: String(error) };
      const why = ctx.signal.aborted ? `${String(ctx.signal.reason)}: ` : '';
      const message = `${why}${namedSystemError(error).message}${hint}`;
      if (!storesReasons(world.state)) return { ok: false, message };
      return { ok: false, message, info: infoOf(error) };
    } finally {
      deps.acted();
    }
  }

  /**
   * Aborts the operation's running actions and waits for them. None of them may still be running on this node
   * when the operation is undone here.
   */
  async function endForwardActs(key: StepKey): Promise<void> {
    const left = await acts.end(
      (running) => running.job === key.job && running.op === key.op && !running.undo,
      'the operation is being rolled back',
      end_timeout_ms,
    );
    if (left > 0)
      throw new StepRefused(`job ${key.job} op ${key.op} still has unfinished steps on this node (${left})`);
  }

  async function run(call: StepCall, onProgress: (progress: Progress) => void): Promise<unknown> {
    if (call.key.undo) {
      await endForwardActs(call.key);
      check(call);
    }
    // There is no `await` between the check and this call, so an undo that arrives later finds the action
    // among the running ones.
    const outcome = await acts.join(call.key, call.verb, onProgress, (ctx) =>
      journal.once(call.key, call.verb, () => act(call, ctx), undoOf(call.key)),
    );
    return resultOf(outcome);
  }

  return {
    async serve(call, onProgress) {
      await deps.waitApplied(call.index, catch_up_timeout_ms);
      if (staleness(call) === null && needsLease(call) && world.isCatchingUp())
        await untilCurrent(world, world.env.now_ms() + catch_up_timeout_ms);
      check(call);
      return await (cleanups.covers(call)
        ? cleanups.run(call, () => run(call, onProgress))
        : run(call, onProgress));
    },
    async ask(call, signal) {
      if (!Object.hasOwn(actions, call.verb) || !verbTraits(call.verb).read_only)
        throw new StepRefused(`${call.verb} runs only as a step of a job`);
      await deps.waitApplied(call.index, catch_up_timeout_ms);
      if (closed !== null) throw new StepRefused(closed);
      return resultOf(await act(call, { signal, progress: () => undefined }));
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
