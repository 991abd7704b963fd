import type { Instance } from '../../../config/model.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { LeaseStage } from '../ha/ha-types.ts';
import { createGuestFencer, type FencerDeps } from './guest-fencer.ts';
import { createGuestSweep } from './guest-sweep.ts';

export interface GuardDeps extends FencerDeps {
  readonly drivers: Pick<Drivers, 'hypervisors' | 'storage'>;
  stage(): LeaseStage;
  /** Until guests are next to be paused or killed if no grant comes; null: no such stage is ahead. */
  nextHarm_ms(): number | null;
  /** false: guests run on without a lease for now. */
  isArmed(): boolean;
}

export interface Guard {
  /** A renewal, a grant, an entry applied: looks if something that matters here is new. */
  wake(): void;
  /** Looks now if the next look is due within this time anyway, which saves the host a wake-up. */
  lookEarly(within_ms: number): void;
  /** A step has ended on this node: what it began may run since the last look. */
  acted(): void;
  stop(): void;
}

const idle_ms = 1_000;
/** Until a look that proves what the last one did. */
const proof_ms = 50;
/** Between two looks at a guest with which something failed. */
const retry_ms = 250;
/**
 * How often the clock and the Raft log are polled while a pass may soon be due. Timers stop while the host is suspended
 * but the lease keeps expiring, and an entry that changes nothing does not wake the guard.
 */
const glance_ms = 50;
/** A timer comes up to this much too early, or a rounding error does. */
const least_wait_ms = 1;

/** What a look decides by, besides the guests themselves. */
interface Grounds {
  readonly stage: LeaseStage;
  readonly may_start: boolean;
  /** The same array until an instance changes. */
  readonly instances: readonly Instance[];
}

export function createGuard(deps: GuardDeps): Guard {
  const { env, state } = deps;
  const sweep = createGuestSweep(env, deps.drivers);
  const fencer = createGuestFencer(deps, sweep);
  let stopped = false;
  let acting = false;
  let again = false;
  /** Of the look begun last; null: before the first. */
  let seen: Grounds | null = null;
  /** When the next look is due whatever happens. */
  let due_ms = 0;

  const grounds = (): Grounds => ({
    stage: deps.stage(),
    may_start: deps.mayStart() === null,
    instances: state.list('instances'),
  });

  /** A look now could only find what the next one finds anyway: guests that began or ended by themselves. */
  function nothingNew(): boolean {
    if (seen === null) return false;
    const now = grounds();
    if (fencer.unresumed && now.may_start && !sweep.failed) return false;
    return now.stage === seen.stage && now.may_start === seen.may_start && now.instances === seen.instances;
  }

  async function once(): Promise<void> {
    sweep.failed = false;
    fencer.beginPass();
    seen = grounds();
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
    // Another stage asks for another act, whatever failed with the last one.
    if (deps.stage() !== seen?.stage) return 0;
    if (sweep.failed) return retry_ms;
    if (again || !nothingNew()) return 0;
    return fencer.unproven ? proof_ms : idle_ms;
  }

  let cancel: () => void = () => undefined;
  /** Waits until the next look is due, a pause or kill is, or a glance may show that something is new. */
  function wait(): void {
    cancel();
    const harm_ms = deps.nextHarm_ms();
    let wait_ms = due_ms - env.now_ms();
    if (harm_ms !== null) {
      wait_ms = Math.min(wait_ms, harm_ms);
      if (fencer.paused.size > 0 || deps.stage() !== 'ok') wait_ms = Math.min(wait_ms, glance_ms);
    }
    cancel = env.after(Math.max(least_wait_ms, wait_ms), () => {
      if (due_ms - env.now_ms() < least_wait_ms || !nothingNew()) run();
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
      // A lease of another length may end sooner than the one before.
      else if (!acting) wait();
    },
    lookEarly(within_ms) {
      if (!acting && due_ms - env.now_ms() <= within_ms) run();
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
