/** Acts on one thing take turns, in the order they were asked for; acts on different things do not wait. */

export interface Turns {
  /** Runs `act` once every earlier act on `name` has settled, however it settled. */
  take<T>(name: string, act: () => Promise<T>): Promise<T>;
  busy(name: string): boolean;
}

/** The turns on a single thing. */
export interface Queue {
  /** Runs `act` once every earlier act has settled, however it settled. */
  take<T>(act: () => Promise<T>): Promise<T>;
  /** The number of acts that run or wait. Callers use it to bound the queue. */
  size(): number;
  /** Resolves when the acts that were asked for so far have settled. It never rejects. */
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
