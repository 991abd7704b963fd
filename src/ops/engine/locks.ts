/**
 * The lock table: who holds what, who waits for whom. Pure; the engine of one term owns one.
 *
 * Guarantees: all locks of a job are granted together or none, so there is no deadlock; an exclusive lock is
 * held by one job alone; a waiting job's claims bind every job behind it in the queue (priority, then id), so
 * nobody starves among equals; a job that was overtaken {@link max_overtakes} times by more urgent ones goes
 * first, but not before an urgent repair. `cluster` is the big lock: nearly every job takes it shared, so
 * that its exclusive holder is alone.
 */
import type { LockRequest } from '../../config/model.ts';

/**
 * After this many more urgent jobs went first on locks that it waits for, a job is served before all others.
 */
export const max_overtakes = 64;

/** The priority of urgent repairs. It is outside of the range that users can give. */
export const repair_priority = -1_000;

/** A lock as it is asked for. What was granted goes into the log as a plain {@link LockRequest}. */
export interface LockWish extends LockRequest {
  /** Never waited for: the job goes without it if another holds it, or waits for it and is ahead. */
  readonly if_free?: true;
}

export interface LockTable {
  /** Takes locks that a running job already has by the log. Throws when they contradict another holder's. */
  retake(job: number, requests: readonly LockRequest[]): void;
  /** Enters the queue, or changes place and claims there. */
  request(job: number, priority: number, wishes: readonly LockWish[]): void;
  /** What a job was granted. */
  heldBy(job: number): readonly LockRequest[];
  /** Gives up some of what it holds. */
  drop(job: number, names: readonly string[]): void;
  /** Gives up everything, held or waited for. */
  release(job: number): void;
  /**
   * Grants what can be granted, in queue order, to at most `slots` jobs; answers them in that order. Jobs
   * that `apart` chooses have slots of their own instead.
   */
  grant(slots: number, apart?: (job: number) => boolean, apart_slots?: number): readonly number[];
  /** The jobs that stand between a waiting job and its locks, with the lock concerned; [] when none does. */
  blockers(job: number): readonly { readonly job: number; readonly lock: string }[];
  /** The jobs that hold a lock so that it cannot be granted. */
  holders(request: LockRequest): readonly number[];
  /** Everything held, for listings. */
  held(): readonly { readonly job: number; readonly lock: string; readonly exclusive: boolean }[];
  readonly waiting: number;
}

interface Waiter {
  readonly job: number;
  priority: number;
  requests: readonly LockRequest[];
  if_free: readonly LockRequest[];
  overtaken: number;
}

const rank = ({ priority, overtaken }: Waiter): number =>
  priority === repair_priority ? 0 : overtaken >= max_overtakes ? 1 : 2;

/** One request a lock name; exclusive wins, and so does waiting for it. */
export function mergeLocks(wishes: readonly LockWish[]): readonly LockWish[] {
  const merged = new Map<string, LockWish>();
  for (const wish of wishes) {
    const { name, exclusive, if_free } = merged.get(wish.name) ?? wish;
    merged.set(name, {
      name,
      exclusive: exclusive || wish.exclusive,
      ...(if_free && wish.if_free && { if_free }),
    });
  }
  return [...merged.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function createLockTable(): LockTable {
  /** lock -> holder -> exclusive */
  const holders = new Map<string, Map<number, boolean>>();
  const owned = new Map<number, readonly LockRequest[]>();
  const queue = new Map<number, Waiter>();

  const order = (among: Iterable<Waiter> = queue.values()): Waiter[] =>
    [...among].sort((a, b) => rank(a) - rank(b) || a.priority - b.priority || a.job - b.job);

  /** Each failover shares the locks of all nodes, so a search through their holders would be slow. */
  const isShared = (name: string): boolean => (holders.get(name)?.size ?? 0) > 1;

  function conflict(
    job: number,
    requests: readonly LockRequest[],
    table: typeof holders,
  ): { job: number; lock: string } | null {
    for (const { name, exclusive } of requests) {
      if (table === holders && !exclusive && isShared(name)) continue;
      for (const [other, other_exclusive] of table.get(name) ?? []) {
        if (other !== job && (exclusive || other_exclusive)) return { job: other, lock: name };
      }
    }
    return null;
  }

  function enter(table: typeof holders, job: number, requests: readonly LockRequest[]): void {
    for (const { name, exclusive } of requests) {
      const entry = table.get(name) ?? new Map<number, boolean>();
      table.set(name, entry.set(job, exclusive));
    }
  }

  function take(job: number, requests: readonly LockRequest[]): void {
    const other = conflict(job, requests, holders);
    if (other)
      throw new Error(`lock table broken: job ${job} takes ${other.lock}, which job ${other.job} holds`);
    enter(holders, job, requests);
    owned.set(job, requests);
  }

  function letGo(job: number, names: readonly string[]): void {
    for (const name of names) {
      const entry = holders.get(name);
      entry?.delete(job);
      if (entry?.size === 0) holders.delete(name);
    }
  }

  return {
    drop(job, names) {
      const had = owned.get(job);
      if (had === undefined) return;
      letGo(job, names);
      owned.set(
        job,
        had.filter(({ name }) => !names.includes(name)),
      );
    },
    retake(job, requests) {
      queue.delete(job);
      take(job, mergeLocks(requests));
    },
    request(job, priority, wishes) {
      if (owned.has(job)) throw new Error(`lock table broken: job ${job} asks again for what it holds`);
      const merged = mergeLocks(wishes);
      const requests = merged.filter((wish) => !wish.if_free);
      const if_free = merged
        .filter((wish) => wish.if_free)
        .map(({ name, exclusive }) => ({ name, exclusive }));
      queue.set(job, { job, priority, requests, if_free, overtaken: queue.get(job)?.overtaken ?? 0 });
    },
    heldBy: (job) => owned.get(job) ?? [],
    release(job) {
      queue.delete(job);
      letGo(
        job,
        (owned.get(job) ?? []).map(({ name }) => name),
      );
      owned.delete(job);
    },
    grant(slots, apart = () => false, apart_slots = 0) {
      const granted: number[] = [];
      const left = { ordinary: slots, apart: apart_slots };
      if ((slots <= 0 && apart_slots <= 0) || queue.size === 0) return granted;
      const claims: typeof holders = new Map();
      // Without a slot it could not use its locks anyway: it must not keep them from those apart.
      const candidates = slots > 0 ? queue.values() : queue.values().filter(({ job }) => apart(job));
      const ordered = order(candidates);
      const kindOf = ({ job }: Waiter) => (apart(job) ? 'apart' : 'ordinary');
      const last = {
        ordinary: ordered.findLastIndex((waiter) => kindOf(waiter) === 'ordinary'),
        apart: ordered.findLastIndex((waiter) => kindOf(waiter) === 'apart'),
      };
      for (const [at, waiter] of ordered.entries()) {
        // Claims bind only those behind, so they are of no use once none of those can get a slot.
        if ((left.ordinary <= 0 || at > last.ordinary) && (left.apart <= 0 || at > last.apart)) break;
        const kind = kindOf(waiter);
        if (kind === 'ordinary' && left.ordinary <= 0) continue;
        const areFree = (requests: readonly LockRequest[]): boolean =>
          conflict(waiter.job, requests, holders) === null && conflict(waiter.job, requests, claims) === null;
        if (left[kind] > 0 && areFree(waiter.requests)) {
          queue.delete(waiter.job);
          take(waiter.job, [...waiter.requests, ...waiter.if_free.filter((lock) => areFree([lock]))]);
          granted.push(waiter.job);
          left[kind] -= 1;
          continue;
        }
        enter(claims, waiter.job, waiter.requests);
      }
      countOvertakes(granted, queue, owned);
      return granted;
    },
    blockers(job) {
      const waiter = queue.get(job);
      if (!waiter) return [];
      const found = new Map<number, string>();
      const ahead: typeof holders = new Map();
      for (const other of order()) {
        if (other.job === job) break;
        enter(ahead, other.job, other.requests);
      }
      for (const table of [holders, ahead]) {
        for (const { name, exclusive } of waiter.requests) {
          for (const [other, other_exclusive] of table.get(name) ?? []) {
            if ((exclusive || other_exclusive) && !found.has(other)) found.set(other, name);
          }
        }
      }
      return [...found].map(([other, lock]) => ({ job: other, lock }));
    },
    holders: ({ name, exclusive }) =>
      !exclusive && isShared(name)
        ? []
        : [...(holders.get(name) ?? [])].flatMap(([job, is_exclusive]) =>
            exclusive || is_exclusive ? job : [],
          ),
    held() {
      return [...owned].flatMap(([job, requests]) =>
        requests.map(({ name, exclusive }) => ({ job, lock: name, exclusive })),
      );
    },
    get waiting() {
      return queue.size;
    },
  };
}

/** A waiter is overtaken when a younger job got a lock that the waiter's claims contradict. */
function countOvertakes(
  granted: readonly number[],
  queue: ReadonlyMap<number, Waiter>,
  owned: ReadonlyMap<number, readonly LockRequest[]>,
): void {
  for (const waiter of queue.values()) {
    if (granted.every((job) => job < waiter.job)) continue;
    const wanted = new Map(waiter.requests.map(({ name, exclusive }) => [name, exclusive]));
    for (const job of granted) {
      if (job < waiter.job) continue;
      const contradicts = owned.get(job)?.some(({ name, exclusive }) => {
        const mine = wanted.get(name);
        return mine !== undefined && (mine || exclusive);
      });
      if (contradicts) waiter.overtaken++;
    }
  }
}
