/**
 * A set of queues by name. Operations on the same name run one at a time, in the order of the calls.
 * Operations on different names do not wait for each other.
 */

export interface Turns {
  /** Runs `act` once every earlier operation on `name` has succeeded or failed. */
  take<T>(name: string, act: () => Promise<T>): Promise<T>;
  busy(name: string): boolean;
}

/** A queue that runs operations one at a time, in the order of the calls. */
export interface Queue {
  /** Runs `act` once every earlier operation has succeeded or failed. */
  take<T>(act: () => Promise<T>): Promise<T>;
  /** The number of operations that are running or waiting. Callers use it to bound the queue. */
  size(): number;
  /** Resolves when all operations that were queued so far have settled. It never rejects. */
  settled(): Promise<void>;
}

const ignore = (): void => undefined;

export function createQueue(onEmpty?: () => void): Queue {
  let last: Promise<void> = Promise.resolve();
  let size = 0;
  return {
    async take(act) {
      size += 1;
      const mine = last.then(act);
      last = mine.then(ignore, ignore);
      try {
        return await mine;
      } finally {
        if (--size === 0) onEmpty?.();
      }
    },
    size: () => size,
    settled: () => last,
  };
}

export function createTurns(): Turns {
  const queues = new Map<string, Queue>();
  return {
    take(name, act) {
      const queue = queues.get(name) ?? createQueue(() => queues.delete(name));
      queues.set(name, queue);
      return queue.take(act);
    },
    busy: (name) => queues.has(name),
  };
}
