/**
 * Enforces the lease on this host's guests. The lease is the node's permission to run HA-managed guests, and
 * goes through the stages `ok`, `suspect`, `pause` and `kill` if it is not renewed. In each pass, the guard
 * lists the guests and acts by the stage: it pauses or kills HA-managed guests if the lease is late and HA is
 * armed (switched on), and resumes them when the lease is renewed. Under a valid lease, it also kills guests
 * that this node no longer owns. This file decides when a pass runs, and guest-fencer.ts acts.
 */

import type { Instance } from '../../../config/model.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { LeaseStage } from '../ha/ha-types.ts';
import { createGuestFencer, type FencerDeps } from './guest-fencer.ts';
import { createGuestSweep } from './guest-sweep.ts';

export interface GuardDeps extends FencerDeps {
  readonly drivers: Pick<Drivers, 'hypervisors' | 'storage'>;
  stage(): LeaseStage;
  /**
   * The time until guests must next be paused or killed if the lease is not renewed, or null if no such stage
   * is ahead.
   */
  nextFence_ms(): number | null;
  /** Returns false while HA is disarmed, when guests keep running without a lease. */
  isArmed(): boolean;
}

export interface Guard {
  /**
   * Call it after a renewal, a grant or an applied entry. It starts a pass if the lease's stage, the
   * permission to start guests or an instance has changed, or if the last pass left work to retry.
   */
  wake(): void;
  /** Starts a pass now if the next one is due within this time anyway, which saves the host a wake-up. */
  runEarly(within_ms: number): void;
  /**
   * Call it when a step of a job has ended on this node. The step may have started a guest that the last pass
   * did not see.
   */
  acted(): void;
  /** Whether the guard has paused the guest, or has found it paused and has not yet determined why. */
  isPausing(name: string): boolean;
  /** Treats a paused guest like one that an earlier agent has paused, and so resumes it if that is safe. */
  adopt(name: string): void;
  stop(): void;
}

const idle_ms = 1_000;
/** After pausing or killing a guest, the guard checks the result this much later. */
const proof_ms = 50;
/** The delay before a pass that has failed is repeated. */
const retry_ms = 250;
/**
 * How often the clock and the Raft log are polled while a pass may soon be due. Timers stop while the host is
 * suspended but the lease keeps expiring, and an entry that changes nothing does not wake the guard.
 */
const poll_ms = 50;
/** A timer can fire this much too early, so a pass counts as due within this time. */
const min_wait_ms = 1;

/** The inputs of a pass, apart from the list of guests. */
interface PassInputs {
  readonly stage: LeaseStage;
  readonly may_start: boolean;
  /** The state returns the same array until an instance changes, so arrays are compared by identity. */
  readonly instances: readonly Instance[];
}

export function createGuard(deps: GuardDeps): Guard {
  const { env, state } = deps;
  const sweep = createGuestSweep(env, deps.drivers);
  const fencer = createGuestFencer(deps, sweep);
  let stopped = false;
  let acting = false;
  let again = false;
  /** The inputs of the latest pass, or null before the first. */
  let seen: PassInputs | null = null;
  /**
   * When the next pass is due even if no input changes: a routine pass, a retry, or the check after a pause
   * or kill.
   */
  let due_ms = 0;

  const passInputs = (): PassInputs => ({
    stage: deps.stage(),
    may_start: deps.mayStart() === null,
    instances: state.list('instances'),
  });

  /**
   * Whether the inputs are unchanged. A pass could then find only guests that have started or ended, which
   * the routine pass finds too.
   */
  function nothingNew(): boolean {
    if (seen === null) return false;
    const now = passInputs();
    if (fencer.unresumed && now.may_start && !sweep.failed) return false;
    return now.stage === seen.stage && now.may_start === seen.may_start && now.instances === seen.instances;
  }

  async function once(): Promise<void> {
    sweep.failed = false;
    fencer.beginPass();
    seen = passInputs();
    const found = await sweep.list();
    fencer.adoptPaused(found);
    await fencer.keepNeeded(found);
    const stage = deps.stage();
    if (stage === 'pause' || stage === 'kill') {
      if (deps.isArmed()) await fencer.pauseProtected(found, stage === 'kill');
      return;
    }
    await fencer.resumeOurs(found);
    await fencer.endSuperseded(found);
  }

  function delayToNext(): number {
    // A new stage needs a different action at once, so it does not wait for the retry of a failed one.
    if (deps.stage() !== seen?.stage) return 0;
    if (sweep.failed) return retry_ms;
    if (again || !nothingNew()) return 0;
    return fencer.unproven ? proof_ms : idle_ms;
  }

  let cancel: () => void = () => undefined;
  /**
   * Sleeps until the next routine pass, the next stage that pauses or kills guests, or the next poll for
   * changes.
   */
  function wait(): void {
    cancel();
    const fence_ms = deps.nextFence_ms();
    let wait_ms = due_ms - env.now_ms();
    if (fence_ms !== null) {
      wait_ms = Math.min(wait_ms, fence_ms);
      if (fencer.paused.size > 0 || deps.stage() !== 'ok') wait_ms = Math.min(wait_ms, poll_ms);
    }
    cancel = env.after(Math.max(min_wait_ms, wait_ms), () => {
      if (due_ms - env.now_ms() < min_wait_ms || !nothingNew()) run();
      else wait();
    });
  }

  function run(): void {
    if (stopped) return;
    if (acting) {
      again = true;
      return;
    }
    acting = true;
    again = false;
    cancel();
    once()
      .catch((error: Error) => {
        sweep.failed = true;
        env.log('error', 'the lease guard failed', { error: error.message });
      })
      .finally(() => {
        acting = false;
        if (stopped) return;
        due_ms = env.now_ms() + delayToNext();
        wait();
      });
  }
  run();

  return {
    wake() {
      if (sweep.failed || !nothingNew()) run();
      // The timer is set again, because a new lease may be shorter and expire before the previous one would
      // have.
      else if (!acting) wait();
    },
    runEarly(within_ms) {
      if (!acting && due_ms - env.now_ms() <= within_ms) run();
    },
    isPausing: (name) => fencer.paused.has(name),
    adopt(name) {
      fencer.adopt(name);
      run();
    },
    acted() {
      const stage = deps.stage();
      if (stage === 'pause' || stage === 'kill') run();
    },
    stop() {
      stopped = true;
      cancel();
    },
  };
}
