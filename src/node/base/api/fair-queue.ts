/**
 * Runs costly tasks one at a time. The callers take turns, so one caller can neither delay the others for
 * long nor lock them out.
 */
import { type WaitingItem, type WaitingLimits, WaitingLists } from './waiting-lists.ts';

export interface FairQueueLimits extends WaitingLimits {
  /** Creates the error for a task that is refused or evicted because the queue is full. */
  refusal(): Error;
}

export interface TaskOptions {
  /** The part of the limits that the task takes while it waits. The default is 1. */
  readonly weight?: number;
  /** A task that is still waiting when this is aborted leaves the queue, and rejects with the reason. */
  readonly signal?: AbortSignal;
}

interface Waiting extends WaitingItem {
  readonly caller: string;
  start(): Promise<void>;
}

export class FairQueue {
  readonly #limits: FairQueueLimits;
  readonly #waiting: WaitingLists<string, Waiting>;
  #is_running = false;

  constructor(limits: FairQueueLimits) {
    this.#limits = limits;
    this.#waiting = new WaitingLists(limits);
  }

  run<T>(caller: string, task: () => Promise<T>, { weight = 1, signal }: TaskOptions = {}): Promise<T> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const leave = (): void => {
        this.#waiting.remove(caller, waiting);
        reject(signal?.reason);
      };
      const waiting: Waiting = {
        caller,
        weight,
        start: () => {
          signal?.removeEventListener('abort', leave);
          return Promise.try(task).then(resolve, reject);
        },
        refuse: () => {
          signal?.removeEventListener('abort', leave);
          reject(this.#limits.refusal());
        },
      };
      signal?.addEventListener('abort', leave);
      this.#waiting.add(caller, waiting);
      if (!this.#is_running) void this.#work();
    });
  }

  async #work(): Promise<void> {
    this.#is_running = true;
    for (let next = this.#waiting.take(); next; next = this.#waiting.take()) {
      await next.start();
      // Callers that have arrived while the task ran also come before this caller's next task.
      this.#waiting.endTurn(next.caller);
    }
    this.#is_running = false;
  }
}
