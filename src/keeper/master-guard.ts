/**
 * The master address, from the keeper's side. Guarantees: the address that this host may hold is on disk before the
 * agent may start it; it is let go when the deadline passes or the agent is gone, and after the keeper's own death by
 * the next keeper. It never starts the address, and it does not stop trying until the address is gone.
 */
import type { MasterIpDriver, MasterIpParams } from '../drivers/master-ip/types.ts';
import { sleep } from '../runtime/sleep.ts';
import { within } from '../runtime/within.ts';
import { max_ahead_ms } from './fence-action.ts';

export interface MasterGuardOptions {
  readonly now_ms: () => number;
  /** Calls `fn` once, in `delay_ms`; returns what cancels it. */
  readonly after: (delay_ms: number, fn: () => void) => () => void;
  /** Loaded only when needed. */
  readonly driver: () => Promise<Pick<MasterIpDriver, 'stop' | 'holds'>>;
  /** Durable when it resolves; one after the other. */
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
  /** What is on disk, or about to be: what may have to be let go of by the next keeper. undefined: nobody knows. */
  #noted: MasterIpParams | null | undefined;
  /** Resolves when all that was to be noted is on disk, or was refused. */
  #noting: Promise<unknown> = Promise.resolve();
  /** Why the last announcement could not be noted down; '' if it was. */
  #refusal = '';
  #deadline_ms = 0;
  #releasing: Promise<void> | null = null;
  #closed = false;

  /** @param held what the last keeper noted down. */
  constructor(options: MasterGuardOptions, held: MasterIpParams | null) {
    this.#options = options;
    this.#params = held;
    this.#noted = held;
  }

  /** The agent leads until `deadline_ms`, or (0 or no parameters) has let go of the address itself. */
  set(deadline_ms: number, params: MasterIpParams | null): void {
    this.#refusal = '';
    if (params === null || deadline_ms === 0) {
      this.#deadline_ms = 0;
      // A release under way finishes and notes it itself: until then nobody knows that the address is gone.
      if (this.#releasing === null) this.#forget();
      return;
    }
    if (deadline_ms > this.#options.now_ms() + max_ahead_ms) {
      this.#options.log('ignoring a master IP deadline that is too far in the future', { deadline_ms });
      return;
    }
    this.#params = params;
    this.#deadline_ms = deadline_ms;
    this.#note(params);
    this.check();
  }

  /** Lets go when the deadline has passed. */
  check(): void {
    if (this.#params !== null && this.#releasing === null && this.#options.now_ms() >= this.#deadline_ms)
      this.#release();
  }

  /** When to check again; null: nothing is held. */
  nextMs(): number | null {
    return this.#params === null || this.#releasing !== null ? null : this.#deadline_ms;
  }

  /** The agent died, or the keeper ends. */
  drop(): void {
    this.#deadline_ms = 0;
    this.check();
  }

  /** Resolves when no release is under way. */
  async idle(): Promise<void> {
    while (this.#releasing !== null) await this.#releasing;
  }

  /** Like {@link idle}, and all is noted down; rejects when the last announcement was not: then the address must not be started. */
  async settled(): Promise<void> {
    // Either may begin while the other is waited for.
    for (let noting: unknown = null; noting !== this.#noting; ) {
      noting = this.#noting;
      await noting;
      await this.idle();
    }
    if (this.#refusal !== '') throw new Error(this.#refusal);
  }

  /** Ends the retries: the next keeper goes on with them. */
  close(): void {
    this.#closed = true;
  }

  /** A disk that takes nothing must not end the keeper, and the guests with it; one that is slow must not hold it up. */
  #note(params: MasterIpParams | null): void {
    if (this.#noted !== undefined && isSame(params, this.#noted)) return;
    this.#noted = params;
    const noting = this.#options.persist(params).catch((error: Error) => {
      if (this.#noted === params) this.#noted = undefined;
      if (params === null) {
        this.#options.log('cannot clear the saved record of the master IP', { error: error.message });
        return;
      }
      if (!isSame(this.#params, params)) return;
      this.#refusal = `the master IP was not activated, because its record could not be saved: ${error.message}`;
      this.#options.log(this.#refusal, { ip: params.ip });
      this.#params = null;
    });
    this.#noting = Promise.all([this.#noting, noting]);
  }

  /** An old note does no harm: the next keeper lets go of the address once more. */
  #forget(): void {
    this.#params = null;
    this.#note(null);
  }

  #release(): void {
    const params = this.#params;
    if (params === null) return;
    this.#releasing = this.#stopUntilGone(params).finally(() => {
      this.#releasing = null;
      if (!this.#closed) this.check();
    });
  }

  async #stopUntilGone(params: MasterIpParams): Promise<void> {
    for (let retry_ms = first_retry_ms; !this.#closed; retry_ms = Math.min(retry_ms * 2, last_retry_ms)) {
      const { gone, error } = await this.#stopOnce(params);
      if (error !== '')
        this.#options.log('error while removing the master IP', { ip: params.ip, gone, error });
      if (gone) {
        // An announcement that came meanwhile keeps its note: its start comes after this.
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
