/**
 * Hands events to a client in the slices of its request. They arise while entries are applied, where the work
 * for hundreds of clients would add up to one long turn of the event loop.
 */
import { ApiFailure } from './api-server.ts';
import type { Pace } from './request-scheduler.ts';

/** It is more than an agent keeps for clients that resume. */
const max_waiting = 20_000;

export class PacedEvents<Event> {
  readonly #pace: Pace;
  readonly #send: (event: Event) => void;
  readonly #failure = Promise.withResolvers<never>();
  #waiting: Event[] = [];
  #sending: Promise<void> | null = null;
  #has_failed = false;

  constructor(pace: Pace, send: (event: Event) => void) {
    this.#pace = pace;
    this.#send = send;
    this.#failure.promise.catch(() => undefined);
  }

  /** @param replaces picks waiting events that the client no longer needs */
  add(event: Event, replaces?: (waiting: Event) => boolean): void {
    if (this.#has_failed) return;
    if (replaces) this.#waiting = this.#waiting.filter((each) => !replaces(each));
    if (this.#waiting.push(event) > max_waiting)
      this.#fail(new ApiFailure('unavailable', 'this node is too busy to send all events; try again'));
    this.#sending ??= this.#sendAll();
  }

  /**
   * Resolves with the result of `source` when all events have been sent. Rejects as soon as they cannot be.
   */
  async until<T>(source: Promise<T>): Promise<T> {
    const result = await Promise.race([source, this.#failure.promise]);
    await this.#sending;
    return this.#has_failed ? this.#failure.promise : result;
  }

  #fail(error: unknown): void {
    this.#has_failed = true;
    this.#waiting = [];
    this.#failure.reject(error);
  }

  async #sendAll(): Promise<void> {
    try {
      do {
        await this.#pace();
        if (!this.#has_failed) this.#send(this.#waiting.shift()!);
      } while (this.#waiting.length > 0);
    } catch (error) {
      this.#fail(error);
    }
    this.#sending = null;
  }
}
