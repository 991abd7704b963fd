/**
 * Runs costly tasks one at a time. The callers take turns, so one caller can neither delay the others for
 * long nor lock them out.
 */

export interface FairQueueLimits {
  /** The maximum number of waiting tasks, for all callers together. */
  readonly total: number;
  readonly of_caller: number;
  /** Creates the error for a task that is refused or evicted because the queue is full. */
  refusal(): Error;
}

interface Waiting {
  start(): Promise<void>;
  reject(error: Error): void;
}

export class FairQueue {
  readonly #limits: FairQueueLimits;
  /**
   * The caller whose turn is next comes first. Only the caller whose task is running may have an empty list.
   */
  readonly #callers = new Map<string, Waiting[]>();
  #is_running = false;

  constructor(limits: FairQueueLimits) {
    this.#limits = limits;
  }

  run<T>(caller: string, task: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const own = this.#callers.get(caller) ?? [];
      if (!this.#admit(own)) throw this.#limits.refusal();
      own.push({ start: () => Promise.try(task).then(resolve, reject), reject });
      this.#callers.set(caller, own);
      if (!this.#is_running) void this.#work();
    });
  }

  /**
   * Returns whether the caller may add a task. In a full queue, the newest task of the caller with the most
   * tasks is evicted for a caller that has fewer.
   */
  #admit(own: readonly Waiting[]): boolean {
    const { total, of_caller, refusal } = this.#limits;
    if (own.length >= of_caller) return false;
    const lists = [...this.#callers.values()];
    if (lists.reduce((sum, { length }) => sum + length, 0) < total) return true;
    const longest = lists.reduce((a, b) => (b.length > a.length ? b : a));
    if (longest.length <= own.length + 1) return false;
    longest.pop()!.reject(refusal());
    return true;
  }

  async #work(): Promise<void> {
    this.#is_running = true;
    // The iterator of a map also visits the entries that are added meanwhile.
    for (const [caller, own] of this.#callers) {
      await own.shift()!.start();
      this.#callers.delete(caller);
      if (own.length > 0) this.#callers.set(caller, own);
    }
    this.#is_running = false;
  }
}
