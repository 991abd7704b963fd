/**
 * Brings the master IP up and takes it down. This includes running the hooks, backing off after failures, and
 * setting the deadline at which the keeper (the host's supervisor process) removes the address.
 * master-role.ts decides when to do so.
 */
import type { MasterIpDriver, MasterIpParams } from '../../../drivers/master-ip/types.ts';
import { Backoff } from '../../../runtime/backoff.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';

export interface MasterAddressDeps {
  readonly env: Env;
  readonly driver: MasterIpDriver;
  /**
   * Gives the keeper the address and its deadline. Resolves when the keeper has stored them durably and is
   * not in the middle of removing the address.
   */
  setMaster(deadline_ms: number, params: MasterIpParams | null): Promise<void>;
  /**
   * Returns until when this member may hold the address, based on the last confirmation by a quorum. Null if
   * it may not hold it now.
   */
  deadline(): number | null;
  /** Runs the pre hooks for taking the address. Rejects if a hook refuses. */
  beforeStart(params: MasterIpParams, signal: AbortSignal): Promise<void>;
  /** Runs the pre hooks for removing the address. */
  beforeStop(params: MasterIpParams): Promise<void>;
  onChange(held: boolean): void;
}

export interface MasterAddress {
  /** Returns the address that is up or whose start script is running, or null. */
  up(): MasterIpParams | null;
  /**
   * Returns the address whose stop script has failed, or null. The stop must succeed before the address is
   * taken again.
   */
  pendingStop(): MasterIpParams | null;
  /** Whether `onChange` last said that the address is held. */
  announced(): boolean;
  /** Whether the back-off after the last failure is over. */
  mayRetry(): boolean;
  /** Returns the errors of the last start and the last stop, or an empty string if both succeeded. */
  trouble(): string;
  /**
   * Resolves with true if the situation changed during the start, so that the caller must check again at
   * once.
   */
  bringUp(params: MasterIpParams): Promise<boolean>;
  takeDown(params: MasterIpParams): Promise<void>;
  /** Interrupts a start in progress, if its address is no longer wanted. */
  abortUnwantedStart(): void;
  /** Records that the keeper has removed the address on its own. */
  dropped(): void;
  /** Returns the number of starts that have succeeded. */
  starts(): number;
  /** Ends the back-off. Call it when the cause of the failure is gone. */
  resetBackoff(): void;
}

const first_retry_ms = 1_000;
const last_retry_ms = 10_000;
/** The pre hooks may delay a stop only this long, because the next leader may be waiting for the address. */
const hooks_head_start_ms = 500;

export const same = (a: MasterIpParams | null, b: MasterIpParams | null) =>
  JSON.stringify(a) === JSON.stringify(b);

/** @param wanted Returns the address that should be up now, or null. */
export function createMasterAddress(
  deps: MasterAddressDeps,
  wanted: () => MasterIpParams | null,
): MasterAddress {
  const { env, driver } = deps;
  let up: MasterIpParams | null = null;
  /** The error messages of the last `start` and the last `stop`. */
  let start_trouble = '';
  let stop_trouble = '';
  let retry_at_ms = 0;
  const backoff = new Backoff(first_retry_ms, last_retry_ms);
  /**
   * The start in progress. It can be aborted, so that a hanging script cannot keep the address up while the
   * next leader has it too.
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

  /** Runs the pre hooks. Returns whether they succeeded and the address is still wanted afterwards. */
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
      // The keeper answered so slowly that the deadline has passed. Start over, so that it gets a new
      // deadline first.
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
      // The keeper removed the address while the start script was running. It is unknown which acted last, so
      // stop and start over.
      await takeDown(params);
      return true;
    }
    // Leadership may have been lost while the script ran. The caller's loop checks that again before it ends.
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
