/**
 * Notices that a guest waits and gets nowhere. It tells, and never acts. What a dropped connection left unanswered still
 * counts, since QEMU asks again for it: a connection that comes back and breaks again and again is a stall too. Pure.
 */
import type { Env } from '../runtime/env.ts';

export interface StallHandlers {
  stalled(): void;
  /** @param reason '' after progress; else why nobody waits any more. */
  goesOn(reason: string): void;
}

export class StallWatch {
  readonly #env: Pick<Env, 'now_ms' | 'after'>;
  readonly #on: StallHandlers;
  patience_ms: number;
  /** Since when a request is unanswered and none was answered. */
  #data_since_ms: number | null = null;
  /** Since when QEMU waits in its handshake. */
  #greeting_since_ms: number | null = null;
  #stalled = false;
  #cancel: (() => void) | null = null;

  constructor(env: Pick<Env, 'now_ms' | 'after'>, patience_ms: number, on: StallHandlers) {
    this.#env = env;
    this.#on = on;
    this.patience_ms = patience_ms;
  }

  /** How long something has waited without any progress; null: nothing waits. */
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

  /** A request is on its way. */
  asked(): void {
    if (this.#data_since_ms !== null) return;
    this.#data_since_ms = this.#env.now_ms();
    this.#arm();
  }

  /** @param more other requests are unanswered. */
  answered(more: boolean): void {
    this.#data_since_ms = more ? this.#env.now_ms() : null;
    this.#check('');
  }

  /** Nobody waits any more: QEMU hung up, or is answered by ourselves. */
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

  /** After progress: what was stalled goes on. */
  #check(reason: string): void {
    if (!this.#stalled || (this.waiting_ms ?? 0) >= this.patience_ms) return;
    this.#stalled = false;
    this.#on.goesOn(reason);
    if (this.waiting_ms !== null) this.#arm();
  }
}
