/**
 * Ensures that a host that no longer leads the cluster gives up the master IP, the cluster's floating
 * address. This runs in the keeper, the process that supervises the node's agent. The address is recorded on
 * disk before the agent may add it. The keeper removes it when its deadline passes or the agent is gone, and
 * retries until that succeeds. If the keeper dies, the next keeper finds the record and removes the address.
 * The keeper never adds it.
 */
import type { MasterIpDriver, MasterIpParams } from '../drivers/master-ip/types.ts';
import { sleep } from '../runtime/sleep.ts';
import { within } from '../runtime/within.ts';
import { max_ahead_ms } from './fence-action.ts';

export interface MasterGuardOptions {
  readonly now_ms: () => number;
  /** Calls `fn` once, in `delay_ms`; returns what cancels it. */
  readonly after: (delay_ms: number, fn: () => void) => () => void;
  /** Loads the driver, which is needed only to remove the address. */
  readonly driver: () => Promise<Pick<MasterIpDriver, 'stop' | 'holds'>>;
  /** Saves the record, and resolves when it is durable. Calls must take effect in order. */
  readonly persist: (params: MasterIpParams | null) => Promise<void>;
  readonly onDropped: (params: MasterIpParams, error: string) => void;
  readonly log: (message: string, fields?: Record<string, unknown>) => void;
}

const stop_timeout_ms = 30_000;
const first_retry_ms = 500;
const last_retry_ms = 10_000;

export class MasterGuard {
  readonly #options: MasterGuardOptions;
  #params: MasterIpParams | null;
  /**
   * The address that is recorded, or being recorded, for the next keeper. It is undefined after a failed
   * write.
   */
  #recorded: MasterIpParams | null | undefined;
  /** Resolves when all writes of the record so far have succeeded or failed. */
  #recording: Promise<unknown> = Promise.resolve();
  /**
   * Why the address from the last call of `set` must not be added: it could not be recorded, or its deadline
   * is too far away. Otherwise it is empty.
   */
  #refusal = '';
  #deadline_ms = 0;
  #removing: Promise<void> | null = null;
  #closed = false;

  /** @param held the address that the previous keeper recorded */
  constructor(options: MasterGuardOptions, held: MasterIpParams | null) {
    this.#options = options;
    this.#params = held;
    this.#recorded = held;
  }

  /**
   * Allows the address until `deadline_ms`. A deadline of 0 or null parameters mean that the agent has
   * removed it.
   */
  set(deadline_ms: number, params: MasterIpParams | null): void {
    this.#refusal = '';
    if (params === null || deadline_ms === 0) {
      this.#deadline_ms = 0;
      // A removal that is under way clears the record itself. Until it ends, the address may still be
      // present.
      if (this.#removing === null) this.#forget();
      return;
    }
    if (deadline_ms > this.#options.now_ms() + max_ahead_ms) {
      this.#options.log('ignoring a master IP deadline that is too far in the future', { deadline_ms });
      this.#refusal = `the master IP was not activated, because its deadline is more than ${max_ahead_ms / 1000} s away`;
      return;
    }
    this.#params = params;
    this.#deadline_ms = deadline_ms;
    this.#record(params);
    this.check();
  }

  /** Starts to remove the address if its deadline has passed. */
  check(): void {
    if (this.#params !== null && this.#removing === null && this.#options.now_ms() >= this.#deadline_ms)
      this.#remove();
  }

  /** Returns when to call `check` again, or null if there is no address or it is already being removed. */
  nextMs(): number | null {
    return this.#params === null || this.#removing !== null ? null : this.#deadline_ms;
  }

  /** Removes the address now, because there is no agent or the keeper is shutting down. */
  drop(): void {
    this.#deadline_ms = 0;
    this.check();
  }

  /** Resolves when no removal is under way. */
  async idle(): Promise<void> {
    while (this.#removing !== null) await this.#removing;
  }

  /**
   * Waits for all removals and writes. Rejects if the address was refused or could not be recorded: the agent
   * must then not add it.
   */
  async settled(): Promise<void> {
    // A write may begin during the wait for a removal, and the other way round.
    for (let recording: unknown = null; recording !== this.#recording;) {
      recording = this.#recording;
      await recording;
      await this.idle();
    }
    if (this.#refusal !== '') throw new Error(this.#refusal);
  }

  /** Stops retrying the removal. The next keeper continues it. */
  close(): void {
    this.#closed = true;
  }

  /**
   * Writes the record in the background. A slow disk must not block the keeper, and a failed write must not
   * crash it, because the guests would die with it.
   */
  #record(params: MasterIpParams | null): void {
    if (this.#recorded !== undefined && isSame(params, this.#recorded)) return;
    this.#recorded = params;
    const recording = this.#options.persist(params).catch((error: Error) => {
      if (this.#recorded === params) this.#recorded = undefined;
      if (params === null) {
        this.#options.log('cannot clear the saved record of the master IP', { error: error.message });
        return;
      }
      if (!isSame(this.#params, params)) return;
      this.#refusal = `the master IP was not activated, because its record could not be saved: ${error.message}`;
      this.#options.log(this.#refusal, { ip: params.ip });
      this.#params = null;
    });
    this.#recording = Promise.all([this.#recording, recording]);
  }

  /**
   * Clears the record. A failure is harmless, because the next keeper then only removes the address once
   * more.
   */
  #forget(): void {
    this.#params = null;
    this.#record(null);
  }

  #remove(): void {
    const params = this.#params;
    if (params === null) return;
    this.#removing = this.#stopUntilGone(params).finally(() => {
      this.#removing = null;
      if (!this.#closed) this.check();
    });
  }

  async #stopUntilGone(params: MasterIpParams): Promise<void> {
    for (let retry_ms = first_retry_ms; !this.#closed; retry_ms = Math.min(retry_ms * 2, last_retry_ms)) {
      const { gone, error } = await this.#stopOnce(params);
      if (error !== '')
        this.#options.log('error while removing the master IP', { ip: params.ip, gone, error });
      if (gone) {
        // If the agent has called `set` again meanwhile, the record stays, because the agent is about to add
        // the address.
        if (this.#params === params && this.#deadline_ms <= this.#options.now_ms()) this.#forget();
        this.#options.onDropped(params, error);
        return;
      }
      await sleep(this.#options, retry_ms);
    }
  }

  async #stopOnce(params: MasterIpParams): Promise<{ readonly gone: boolean; readonly error: string }> {
    let driver: Pick<MasterIpDriver, 'stop' | 'holds'>;
    try {
      driver = await this.#options.driver();
    } catch (error) {
      return { gone: false, error: (error as Error).message };
    }
    try {
      await this.#within(driver.stop(params), stop_timeout_ms, 'stopping the master IP');
      return { gone: true, error: '' };
    } catch (error) {
      const text = (error as Error).message;
      try {
        return {
          gone: !(await this.#within(driver.holds(params), stop_timeout_ms, 'checking for the master IP')),
          error: text,
        };
      } catch (second) {
        return { gone: false, error: `${text}; ${(second as Error).message}` };
      }
    }
  }

  #within<T>(act: Promise<T>, timeout_ms: number, what: string): Promise<T> {
    return within(this.#options.after, act, timeout_ms, what);
  }
}

function isSame(a: MasterIpParams | null, b: MasterIpParams | null): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
