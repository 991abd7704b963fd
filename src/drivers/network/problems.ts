/**
 * Collects the problems of the packet filters and networks of this host's guests. The node reports them, and
 * the leader raises an alert.
 */

import type { BrokenNic } from './types.ts';

/** How long a notice about a repair stays in the report, so that its alert is sent and seen. */
const notice_ms = 120_000;
const max_texts = 10;
const max_chars = 400;

/** An event in the network of the named instance, or in the host's network if `instance` is undefined. */
export interface NetworkEvent {
  readonly text: string;
  readonly instance?: string;
}

export class NetworkProblems {
  readonly #failures = new Map<string, string>();
  /** The messages about recent repairs, each with the time at which it leaves the report. */
  readonly #notices = new Map<string, number>();
  /** The NICs that cannot be restored, keyed by the name of the tap. */
  readonly #broken = new Map<string, BrokenNic>();
  readonly #onWarning: (text: string) => void;
  #onEvent: (event: NetworkEvent) => void = () => undefined;

  constructor(onWarning: (text: string) => void) {
    this.#onWarning = onWarning;
  }

  onEvent(listener: (event: NetworkEvent) => void): void {
    this.#onEvent = listener;
  }

  /** Records a repair that needs no alert. */
  restored(text: string, instance?: string): void {
    this.#onWarning(instance === undefined ? text : `${instance}: ${text}`);
    this.#onEvent({ text, ...(instance !== undefined && { instance }) });
  }

  /** @param whole The NIC's problem, or null if the NIC works or is gone. */
  setBroken(tap: string, whole: BrokenNic | null): void {
    if (whole === null) return void this.#broken.delete(tap);
    const broken = { ...whole, reason: whole.reason.slice(0, max_chars) };
    if (this.#broken.get(tap)?.reason !== broken.reason) {
      const text = `cannot restore NIC ${broken.nic}: ${broken.reason}`;
      this.#onWarning(`${broken.instance}: ${text}`);
      this.#onEvent({ text, instance: broken.instance });
    }
    this.#broken.set(tap, broken);
  }

  brokenNics(): readonly BrokenNic[] {
    return [...this.#broken.values()];
  }

  /**
   * Runs `act`. A failure is rethrown, and is also recorded as a problem until a later call with the same key
   * succeeds.
   */
  async watch<T>(key: string, what: string, act: () => Promise<T>): Promise<T> {
    try {
      const result = await act();
      this.forget(key);
      return result;
    } catch (error) {
      const text = `${what}: ${(error as Error).message}`.slice(0, max_chars);
      if (this.#failures.get(key) !== text) this.#onWarning(text);
      this.#failures.set(key, text);
      throw error;
    }
  }

  /** As {@link watch}, but it never rejects. */
  async attempt(key: string, what: string, act: () => Promise<unknown>): Promise<void> {
    await this.watch(key, what, act).catch(() => undefined);
  }

  forget(key: string): void {
    this.#failures.delete(key);
  }

  failure(key: string): string | null {
    return this.#failures.get(key) ?? null;
  }

  hasFailures(): boolean {
    return this.#failures.size > 0;
  }

  notice(whole: string): void {
    const text = whole.slice(0, max_chars);
    if (!this.#notices.has(text)) {
      this.#onWarning(text);
      this.#onEvent({ text });
    }
    this.#notices.set(text, performance.now() + notice_ms);
  }

  list(): readonly string[] {
    for (const [text, until_ms] of this.#notices)
      if (until_ms < performance.now()) this.#notices.delete(text);
    return [...this.#failures.values(), ...this.#notices.keys()].slice(0, max_texts);
  }
}
