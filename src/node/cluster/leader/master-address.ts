/**
 * Brings the master IP up and takes it down, with hooks, the keeper's deadline and back-off. master-role.ts
 * decides when.
 */
import type { MasterIpDriver, MasterIpParams } from '../../../drivers/master-ip/types.ts';
import { Backoff } from '../../../runtime/backoff.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';

export interface MasterAddressDeps {
  readonly env: Env;
  readonly driver: MasterIpDriver;
  /** Resolves when it is durable with the keeper and no release by the keeper is under way. */
  setMaster(deadline_ms: number, params: MasterIpParams | null): Promise<void>;
  /** null: this member may not hold the address now. Otherwise until when, by the last quorum round. */
  deadline(): number | null;
  /** The pre hooks of taking the address; rejects when one says no. */
  beforeStart(params: MasterIpParams, signal: AbortSignal): Promise<void>;
  /** Those of letting it go. */
  beforeStop(params: MasterIpParams): Promise<void>;
  onChange(held: boolean): void;
}

export interface MasterAddress {
  /** The address that is up, or whose start script is running. */
  up(): MasterIpParams | null;
  /** A stop that failed. It must succeed before the address is taken again. */
  pendingStop(): MasterIpParams | null;
  /** Whether `onChange` last said that the address is held. */
  announced(): boolean;
  /** Whether the back-off after the last failure is over. */
  mayRetry(): boolean;
  /** What the last start and the last stop failed with; '' if neither did. */
  trouble(): string;
  /** Resolves with true if it was overtaken by a change, so that the caller must check again at once. */
  bringUp(params: MasterIpParams): Promise<boolean>;
  takeDown(params: MasterIpParams): Promise<void>;
  /** Interrupts a start in progress, if its address is no longer wanted. */
  abortUnwantedStart(): void;
  /** The keeper took the address down by itself. */
  dropped(): void;
  /** Counts the starts that have succeeded. */
  starts(): number;
  /** Ends the back-off, because its cause is gone. */
  resetBackoff(): void;
}

const first_retry_ms = 1_000;
const last_retry_ms = 10_000;
/** The next leader may be waiting for the address. */
const hooks_head_start_ms = 500;

export const same = (a: MasterIpParams | null, b: MasterIpParams | null) =>
  JSON.stringify(a) === JSON.stringify(b);

/** @param wanted what should be up now */
export function createMasterAddress(
  deps: MasterAddressDeps,
  wanted: () => MasterIpParams | null,
): MasterAddress {
  const { env, driver } = deps;
  let up: MasterIpParams | null = null;
  /** What the last `start` and the last `stop` had to complain of. */
  let start_trouble = '';
  let stop_trouble = '';
  let retry_at_ms = 0;
  const backoff = new Backoff(first_retry_ms, last_retry_ms);
  /**
   * A start under way: it must not keep the address up beside the next leader's, however long its script
   * hangs.
   */
  let starting: { readonly params: MasterIpParams; readonly abort: AbortController } | null = null;
  let pending_stop: MasterIpParams | null = null;
  let announced = false;
  let starts = 0;
  function announce(held: boolean): void {
    if (announced === held) return;
    announced = held;
    deps.onChange(held);
  }

  function tryLater(): void {
    retry_at_ms = env.now_ms() + backoff.next();
  }

  async function takeDown(params: MasterIpParams): Promise<void> {
    up = null;
    if (announced)
      await within(env.after, deps.beforeStop(params), hooks_head_start_ms, 'the hooks').catch(
        (error: Error) =>
          env.log(
            'warn',
            `removing the master IP although its pre hooks have not finished: ${error.message}`,
          ),
      );
    try {
      await driver.stop(params);
      stop_trouble = '';
    } catch (error) {
      stop_trouble = `the master IP's stop script failed; this host will not take the address until the script succeeds: ${(error as Error).message}`;
      env.log('error', stop_trouble);
      tryLater();
      pending_stop = params;
      return;
    } finally {
      announce(false);
    }
    pending_stop = null;
    if (deps.deadline() === null) await deps.setMaster(0, null);
  }

  /** Whether the hooks agree, and the address is still wanted when they have. */
  async function mayStart(params: MasterIpParams): Promise<boolean> {
    const abort = new AbortController();
    starting = { params, abort };
    try {
      await deps.beforeStart(params, abort.signal);
      return same(params, wanted());
    } catch (error) {
      if (abort.signal.aborted) return false;
      start_trouble = `cannot activate the master IP: ${(error as Error).message}`;
      env.log('error', start_trouble);
      tryLater();
      return false;
    } finally {
      starting = null;
    }
  }

  async function bringUp(params: MasterIpParams): Promise<boolean> {
    if (!(await mayStart(params))) return false;
    const deadline_ms = deps.deadline();
    if (deadline_ms === null) return false;
    await deps.setMaster(deadline_ms, params);
    if (deps.deadline() === null) {
      await deps.setMaster(0, null);
      return false;
    }
    if (env.now_ms() >= deadline_ms) {
      // The keeper took so long that its deadline has passed: it is told a new one first.
      return true;
    }
    up = params;
    const abort = new AbortController();
    starting = { params, abort };
    try {
      await driver.start(params, abort.signal);
      backoff.reset();
      start_trouble = '';
    } catch (error) {
      if (abort.signal.aborted) {
        await takeDown(params);
        return true;
      }
      start_trouble = `the master IP's start script failed: ${(error as Error).message}`;
      env.log('error', start_trouble);
      tryLater();
      await takeDown(params);
      return false;
    } finally {
      starting = null;
    }
    if (up !== params) {
      // The keeper let go of the address while the script was at it: which of them came last, nobody knows.
      await takeDown(params);
      return true;
    }
    // Leadership may have gone while the script ran: the loop looks again before it rests.
    starts += 1;
    announce(true);
    return false;
  }

  return {
    up: () => up,
    pendingStop: () => pending_stop,
    announced: () => announced,
    mayRetry: () => env.now_ms() >= retry_at_ms,
    trouble: () => [stop_trouble, start_trouble].filter((text) => text !== '').join('; '),
    bringUp,
    takeDown,
    starts: () => starts,
    resetBackoff() {
      retry_at_ms = 0;
      backoff.reset();
    },
    abortUnwantedStart() {
      if (starting !== null && !same(starting.params, wanted())) starting.abort.abort();
    },
    dropped() {
      up = null;
      announce(false);
    },
  };
}
