/**
 * The lock table, which tracks the locks that jobs hold and wait for. It does no I/O. The job engine of each
 * term has its own table.
 *
 * Guarantees:
 * - A job gets all of its locks together or none of them, and never waits for more, so there is no deadlock.
 * - Only one job at a time holds an exclusive lock.
 * - The queue is ordered by priority, then by job ID. A job cannot take a lock that conflicts with the
 *   request of a job ahead of it, so jobs of equal priority do not starve.
 * - The exception is a brief job. It passes a request for a node that a running job blocks anyway.
 * - A job that was overtaken {@link max_overtakes} times by more urgent jobs goes first. Only urgent repairs
 *   stay ahead of it.
 *
 * `cluster` is the global lock. Nearly every job takes it shared, so a job that holds it exclusively runs
 * alone.
 */
import type { LockRequest } from '../../config/model.ts';

/**
 * A waiting job moves to the front of the queue after this many more urgent jobs have taken locks that it
 * waits for.
 */
export const max_overtakes = 64;

/** The priority of urgent repairs. It is outside of the range that users can give. */
export const repair_priority = -1_000;

/**
 * A lock that a job requests. The granted locks are recorded in the Raft log as plain {@link LockRequest}s.
 */
export interface LockWish extends LockRequest {
  /**
   * The lock is optional. The job runs without it if another job holds it, or if a job ahead in the queue
   * waits for it.
   */
  readonly if_free?: true;
}

export interface LockTable {
  /**
   * Restores the locks that the Raft log records for a running job. Throws if they conflict with the locks of
   * another job.
   */
  retake(job: number, requests: readonly LockRequest[]): void;
  /**
   * Adds a job to the queue, or updates its priority and its requested locks if it is already there.
   * @param is_brief Whether the job only starts or reboots guests.
   */
  request(job: number, priority: number, wishes: readonly LockWish[], is_brief?: boolean): void;
  /** Returns the locks that a job holds. */
  heldBy(job: number): readonly LockRequest[];
  /**
   * Lends a running job shared locks at once, in place of those that it has borrowed before. They are not
   * recorded in the Raft log. Returns the names that it does not get, because another job holds them
   * exclusively.
   */
  borrow(job: number, names: readonly string[]): readonly string[];
  /** Releases some of a job's locks. A lock that it has also borrowed stays in effect. */
  drop(job: number, names: readonly string[]): void;
  /** Releases all locks of a job and removes it from the queue. */
  release(job: number): void;
  /**
   * Grants locks in queue order to at most `slots` jobs, and returns the IDs of these jobs in that order.
   * Jobs for which `apart` returns true count against `apart_slots` instead.
   */
  grant(slots: number, apart?: (job: number) => boolean, apart_slots?: number): readonly number[];
  /**
   * Returns the jobs that block a waiting job, each with the contested lock. The list is empty if nothing
   * blocks it.
   */
  blockers(job: number): readonly { readonly job: number; readonly lock: string }[];
  /** Returns the jobs that hold the requested lock in a conflicting mode. */
  holders(request: LockRequest): readonly number[];
  /** Returns all held locks, for listings. */
  held(): readonly { readonly job: number; readonly lock: string; readonly exclusive: boolean }[];
  readonly waiting: number;
}

interface Waiter {
  readonly job: number;
  priority: number;
  requests: readonly LockRequest[];
  if_free: readonly LockRequest[];
  overtaken: number;
  readonly is_brief: boolean;
}

const rank = ({ priority, overtaken }: Waiter): number =>
  priority === repair_priority ? 0 : overtaken >= max_overtakes ? 1 : 2;

/**
 * Merges requests for the same lock into one. The result is exclusive if any request is, and `if_free` only
 * if all requests are.
 */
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
  /** Maps a lock name to its holders, and each holder's job ID to whether it holds the lock exclusively. */
  const holders = new Map<string, Map<number, boolean>>();
  const owned = new Map<number, readonly LockRequest[]>();
  const borrowed = new Map<number, ReadonlySet<string>>();
  const queue = new Map<number, Waiter>();

  const order = (among: Iterable<Waiter> = queue.values()): Waiter[] =>
    [...among].sort((a, b) => rank(a) - rank(b) || a.priority - b.priority || a.job - b.job);

  /**
   * A lock with several holders must be shared. This shortcut avoids a slow scan of the holders, because each
   * failover takes the locks of all nodes in shared mode.
   */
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

  function borrow(job: number, names: readonly string[]): readonly string[] {
    const own = new Set(owned.get(job)?.map(({ name }) => name));
    const shared = (name: string): LockRequest => ({ name, exclusive: false });
    const refused = names.filter((name) => conflict(job, [shared(name)], holders) !== null);
    const lent = new Set(names).difference(new Set(refused));
    letGo(job, [...(borrowed.get(job)?.difference(own) ?? [])]);
    enter(holders, job, [...lent.difference(own)].map(shared));
    if (lent.size === 0) borrowed.delete(job);
    else borrowed.set(job, lent);
    return refused;
  }

  return {
    borrow,
    drop(job, names) {
      const had = owned.get(job);
      if (had === undefined) return;
      letGo(
        job,
        names.filter((name) => !borrowed.get(job)?.has(name)),
      );
      owned.set(
        job,
        had.filter(({ name }) => !names.includes(name)),
      );
    },
    retake(job, requests) {
      queue.delete(job);
      take(job, mergeLocks(requests));
    },
    request(job, priority, wishes, is_brief = queue.get(job)?.is_brief ?? false) {
      if (owned.has(job)) throw new Error(`lock table broken: job ${job} asks again for what it holds`);
      const merged = mergeLocks(wishes);
      const requests = merged.filter((wish) => !wish.if_free);
      const if_free = merged
        .filter((wish) => wish.if_free)
        .map(({ name, exclusive }) => ({ name, exclusive }));
      queue.set(job, {
        job,
        priority,
        requests,
        if_free,
        is_brief,
        overtaken: queue.get(job)?.overtaken ?? 0,
      });
    },
    heldBy: (job) => owned.get(job) ?? [],
    release(job) {
      queue.delete(job);
      borrow(job, []);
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
      /** The claims that bind brief jobs too. */
      const firm_claims: typeof holders = new Map();
      const has_brief = queue.values().some(({ is_brief }) => is_brief);
      // When no ordinary slot is free, ordinary jobs are skipped. They cannot start anyway, and their
      // requests must not block the `apart` jobs.
      const candidates = slots > 0 ? queue.values() : queue.values().filter(({ job }) => apart(job));
      const ordered = order(candidates);
      const kindOf = ({ job }: Waiter) => (apart(job) ? 'apart' : 'ordinary');
      const last = {
        ordinary: ordered.findLastIndex((waiter) => kindOf(waiter) === 'ordinary'),
        apart: ordered.findLastIndex((waiter) => kindOf(waiter) === 'apart'),
      };
      for (const [at, waiter] of ordered.entries()) {
        // A waiting job's request only blocks the jobs behind it, so stop as soon as none of the remaining
        // jobs can get a slot.
        if ((left.ordinary <= 0 || at > last.ordinary) && (left.apart <= 0 || at > last.apart)) break;
        const kind = kindOf(waiter);
        if (kind === 'ordinary' && left.ordinary <= 0) continue;
        const ahead = waiter.is_brief ? firm_claims : claims;
        const areFree = (requests: readonly LockRequest[]): boolean =>
          conflict(waiter.job, requests, holders) === null && conflict(waiter.job, requests, ahead) === null;
        if (left[kind] > 0 && areFree(waiter.requests)) {
          queue.delete(waiter.job);
          take(waiter.job, [...waiter.requests, ...waiter.if_free.filter((lock) => areFree([lock]))]);
          granted.push(waiter.job);
          left[kind] -= 1;
          continue;
        }
        enter(claims, waiter.job, waiter.requests);
        if (!has_brief) continue;
        const isFirm = ({ name }: LockRequest): boolean =>
          waiter.overtaken >= max_overtakes || !name.startsWith('node/') || !holders.has(name);
        enter(firm_claims, waiter.job, waiter.requests.filter(isFirm));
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

/**
 * Counts an overtake for a waiting job whenever a newer job was granted a lock that conflicts with its
 * request.
 */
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
