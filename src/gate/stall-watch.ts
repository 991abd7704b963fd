/**
 * Detects that a guest's requests to the secondary replica of its mirrored disk make no progress. It is part
 * of the disk gate, the process that forwards those requests. It only reports a stall, and never acts.
 * Requests that a broken connection left unanswered still count, because QEMU repeats them. A connection that
 * keeps breaking is therefore a stall too.
 */
import type { Env } from '../runtime/env.ts';

export interface StallHandlers {
  stalled(): void;
  /**
   * The stall has ended.
   * @param reason is empty after progress, and otherwise says why no request is waiting any more
   */
  goesOn(reason: string): void;
}

/**
 * A clock that stops while the gate waits for the primary replica. If that time counted as a stall, a hung
 * primary replica would cause the healthy secondary one to be marked as out of sync.
 */
export interface StallClock extends Pick<Env, 'now_ms' | 'after'> {
  /** Stops the clock until `work` has settled. Calls must not overlap. */
  without<T>(work: Promise<T>): Promise<T>;
}

export function createStallClock(env: Pick<Env, 'now_ms' | 'after'>): StallClock {
  let stopped_at_ms: number | null = null;
  let omitted_ms = 0;
  return {
    after: (delay_ms, run) => env.after(delay_ms, run),
    now_ms: () => (stopped_at_ms ?? env.now_ms()) - omitted_ms,
    without(work) {
      const since_ms = env.now_ms();
      stopped_at_ms = since_ms;
      return work.finally(() => {
        omitted_ms += env.now_ms() - since_ms;
        stopped_at_ms = null;
      });
    },
  };
}

export class StallWatch {
  readonly #env: Pick<Env, 'now_ms' | 'after'>;
  readonly #on: StallHandlers;
  patience_ms: number;
  /** Since this time, requests have been waiting and none has been answered. */
  #data_since_ms: number | null = null;
  /** Since this time, QEMU has been waiting for its NBD handshake to complete. */
  #greeting_since_ms: number | null = null;
  #stalled = false;
  #cancel: (() => void) | null = null;

  constructor(env: Pick<Env, 'now_ms' | 'after'>, patience_ms: number, on: StallHandlers) {
    this.#env = env;
    this.#on = on;
    this.patience_ms = patience_ms;
  }

  /** How long QEMU has waited without any progress, or null if it is not waiting. */
  get waiting_ms(): number | null {
    const since_ms = this.#data_since_ms ?? this.#greeting_since_ms;
    return since_ms === null ? null : this.#env.now_ms() - since_ms;
  }

  get stalled(): boolean {
    return this.#stalled;
  }

  /** QEMU has connected. */
  connected(): void {
    this.#greeting_since_ms ??= this.#env.now_ms();
    this.#arm();
  }

  negotiated(): void {
    this.#greeting_since_ms = null;
    this.#check('');
  }

  /** A request was sent to the secondary. */
  asked(): void {
    if (this.#data_since_ms !== null) return;
    this.#data_since_ms = this.#env.now_ms();
    this.#arm();
  }

  /** A request was answered. @param more whether others are still unanswered */
  answered(more: boolean): void {
    this.#data_since_ms = more ? this.#env.now_ms() : null;
    this.#check('');
  }

  /**
   * Restarts the waiting times, because the secondary has completed other work that the waiting requests
   * depend on.
   */
  progressed(): void {
    if (this.#data_since_ms !== null) this.#data_since_ms = this.#env.now_ms();
    if (this.#greeting_since_ms !== null) this.#greeting_since_ms = this.#env.now_ms();
    this.#check('');
  }

  /**
   * QEMU no longer waits for the secondary, because it has disconnected or because this gate answers it
   * directly.
   */
  idle(reason: string): void {
    this.#data_since_ms = null;
    this.#greeting_since_ms = null;
    this.#check(reason);
    this.#cancel?.();
    this.#cancel = null;
  }

  #arm(): void {
    if (this.#cancel !== null || this.#stalled) return;
    const left_ms = Math.max(1, this.patience_ms - (this.waiting_ms ?? 0));
    this.#cancel = this.#env.after(left_ms, () => {
      this.#cancel = null;
      const waiting_ms = this.waiting_ms;
      if (waiting_ms === null) return;
      if (waiting_ms < this.patience_ms) return this.#arm();
      this.#stalled = true;
      this.#on.stalled();
    });
  }

  /** Reports the end of a stall if there has been progress. */
  #check(reason: string): void {
    if (!this.#stalled || (this.waiting_ms ?? 0) >= this.patience_ms) return;
    this.#stalled = false;
    this.#on.goesOn(reason);
    if (this.waiting_ms !== null) this.#arm();
  }
}
