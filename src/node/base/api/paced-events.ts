/**
 * Sends events to a client within the time slices of its request (request-scheduler.ts). Events arise while
 * Raft entries are applied. Sending them to hundreds of clients right then would block the event loop.
 */
import { ApiFailure } from './api-server.ts';
import type { Pace } from './request-scheduler.ts';

/**
 * The maximum number of queued events. It exceeds the number of events that an agent keeps for clients that
 * resume.
 */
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

  /** @param replaces Selects the queued events that the new event makes obsolete. */
  add(event: Event, replaces?: (waiting: Event) => boolean): void {
    if (this.#has_failed) return;
    if (replaces) this.#waiting = this.#waiting.filter((each) => !replaces(each));
    if (this.#waiting.push(event) > max_waiting)
      this.#fail(new ApiFailure('unavailable', 'this node is too busy to send all events; try again'));
    this.#sending ??= this.#sendAll();
  }

  /**
   * Resolves with the result of `source` when all events have been sent. Rejects as soon as sending fails.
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
