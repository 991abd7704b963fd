/** What is wrong with the filters and networks of this host's guests. The node reports it, and the leader raises an alert. */

/** A repair is reported for this long, so that its alert is sent and seen. */
const notice_ms = 120_000;
const most_texts = 10;
const most_chars = 400;

export class NetworkProblems {
  readonly #failures = new Map<string, string>();
  /** When each text expires. */
  readonly #notices = new Map<string, number>();
  readonly #onWarning: (text: string) => void;

  constructor(onWarning: (text: string) => void) {
    this.#onWarning = onWarning;
  }

  /** Remembers a failure of `act` until it succeeds under the same key, and passes the error on. */
  async watch<T>(key: string, what: string, act: () => Promise<T>): Promise<T> {
    try {
      const result = await act();
      this.forget(key);
      return result;
    } catch (error) {
      const text = `${what}: ${(error as Error).message}`.slice(0, most_chars);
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
    const text = whole.slice(0, most_chars);
    if (!this.#notices.has(text)) this.#onWarning(text);
    this.#notices.set(text, performance.now() + notice_ms);
  }

  list(): readonly string[] {
    for (const [text, until_ms] of this.#notices)
      if (until_ms < performance.now()) this.#notices.delete(text);
    return [...this.#failures.values(), ...this.#notices.keys()].slice(0, most_texts);
  }
}
