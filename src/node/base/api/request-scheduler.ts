/**
 * Shares the agent's thread and memory between the requests of users (docs/internals/requests.md). Requests
 * work in time slices of a few milliseconds, one at a time, and the event loop runs between any two slices.
 * Raft, leases, job steps and repair do not use the scheduler, so they wait for one slice at most.
 * Only so many requests are in progress at a time. Further ones wait for a slot in a bounded queue.
 *
 * Both API servers open a request here, wait for a slice before its method runs, and send its answer in
 * slices. A method gets `ctx.pace`, and a route gets `request.pace`. Call it before costly work that follows
 * any other `await`, and in loops:
 *
 *     await readState(member, false);
 *     for (const instance of member.state.list('instances')) {
 *       await ctx.pace();
 *       const row = describe(instance);
 *       rows.push(row);
 *       // Report only data that grows with the cluster and is kept until the answer is sent.
 *       await ctx.pace(sizeOf(row));
 *     }
 *
 * `mapPaced` in paced.ts implements that loop. Raft entries are applied between slices, but an array from
 * `state.list` and the objects in it never change. Work that a user causes in another way, such as a call
 * from a peer, opens its own request:
 *
 *     member.requests.run(peerCaller(from), signal, (pace) => ...)
 */
import type { Env } from '../../../runtime/env.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type WaitingItem, WaitingLists } from './waiting-lists.ts';

/**
 * Resolves at once while the request's time slice lasts, and otherwise when the request gets its next slice.
 * @param bytes The memory that the request has allocated since the last call and keeps until it ends.
 * Negative if it has freed some.
 * @throws Overloaded, AnswerTooLarge, or an Error if the client has disconnected.
 */
export type Pace = (bytes?: number) => Promise<void>;

/** A `Pace` that never pauses, for tests and for work that no user has requested. */
export const unpaced: Pace = () => Promise.resolve();

export interface RequestCaller {
  /** Requests with the same key share one caller's part of the capacity. */
  readonly key: string;
  /** Administrators have separate limits and get half of the time, however many other callers there are. */
  readonly is_admin: boolean;
}

export const peerCaller = (member: number): RequestCaller => ({ key: `peer ${member}`, is_admin: false });

export interface ScheduledRequest {
  /** The key of its caller. */
  readonly caller: string;
  /**
   * Whether it got no slot when it was opened. Its first `pace` then also waits for a slot, and rejects if
   * the queue is full. Until then, the request must not take in more data.
   */
  readonly is_queued: boolean;
  readonly pace: Pace;
  /**
   * Declares that the request may wait for a long time. From now on, it counts against the limits only while
   * it waits for a slice or holds much memory.
   */
  mayIdle(): void;
  /** Ends the request, and releases its slot and its memory allowance. */
  close(): void;
}

/**
 * docs/reference/limits.md lists these for users. The totals apply to administrators and to all others
 * separately.
 */
export const request_limits = {
  slice_ms: 4,
  /** The longest time that a request waits for a slot, for a slice or for memory. */
  wait_ms: 30_000,
  requests_of_caller: 64,
  requests: 128,
  /** Many clients never retry, so one caller may have a request waiting on each connection of a server. */
  queued_of_caller: 512,
  /** This is enough for all connections of both servers. */
  queued: 1_024,
  answer_bytes: 64 * bytes_per_mib,
  /** A request that holds no more than this never waits for memory. */
  small_bytes: bytes_per_mib / 4,
  /** When a caller holds more than this, only its oldest large request may allocate more. */
  caller_bytes: 8 * bytes_per_mib,
  /** Beyond this total, callers that hold more than `caller_bytes` wait. */
  shared_bytes: 80 * bytes_per_mib,
  /**
   * Beyond this total, all callers wait. The oldest large request never waits, so that some request can
   * always finish.
   */
  total_bytes: 112 * bytes_per_mib,
};
type Limits = typeof request_limits;

/**
 * After a full slice, requests pause for this fraction of its length, because a lease renewal needs many
 * turns of the event loop.
 */
const pause_share = 0.25;
const max_pause_ms = 50;
const memory_poll_ms = 20;
const max_overtaken_ms = 1_000;

/** The node is too busy, but the same request may succeed later. `toApiError` recognizes the `code`. */
export class Overloaded extends Error {
  override readonly name = 'Overloaded';
  readonly code = 'busy';
  /** Whether the caller's own requests are the cause. */
  readonly is_own: boolean;
  constructor(message: string, is_own: boolean) {
    super(`${message}; try again in a few seconds`);
    this.is_own = is_own;
  }
}

export class AnswerTooLarge extends Error {
  override readonly name = 'AnswerTooLarge';
  readonly code = 'invalid';
  constructor(max_bytes: number) {
    super(
      `the answer is too large: expected ${max_bytes / bytes_per_mib} MiB at most; ask for fewer fields or objects`,
    );
  }
}

/** The resources that are used by one caller, or by one class of callers (administrators, or all others). */
class Share {
  /** The number of requests that count against the limits. */
  active = 0;
  /** The requests that hold more than `small_bytes`, oldest first. */
  readonly large = new Set<Request>();
  open = 0;
  bytes = 0;
  /** The time used so far. The share with the lowest value gets the next slice. */
  used_ms = 0;
  /**
   * For a class, the `used_ms` of its caller that was served last. New and idle callers start from this
   * value.
   */
  floor_ms = 0;
}

interface Queued extends WaitingItem {
  admit(): void;
}

/** A class of callers, with its requests that wait for a slot. */
class Group extends Share {
  readonly queue: WaitingLists<Share, Queued>;
  constructor({ queued, queued_of_caller }: Limits) {
    super();
    this.queue = new WaitingLists({ total: queued, of_caller: queued_of_caller });
  }
}

interface Request {
  readonly caller: Share;
  readonly group: Group;
  /** Settles when a queued request gets a slot or is refused. Null once the request has used its slot. */
  admission: Promise<void> | null;
  /** Takes the request out of the queue. Null if it is not in the queue. */
  leaveQueue: (() => void) | null;
  is_admitted: boolean;
  is_counted: boolean;
  bytes: number;
  used_ms: number;
  waiters: number;
  may_idle: boolean;
  is_closed: boolean;
}

interface Waiter {
  readonly request: Request;
  readonly grows: boolean;
  readonly since_ms: number;
  resolve(): void;
  reject(error: Error): void;
}

const gone = (): Error => new Error('the client disconnected');
const isFirst = (request: Request, { large }: Share): boolean => large.values().next().value === request;

/**
 * Returns a negative number if `a` is served first. It compares the time used by the class, then by the
 * caller, then by the request.
 */
function order(first: Waiter, second: Waiter, now_ms: number): number {
  const a = first.request;
  const b = second.request;
  return (
    a.group.used_ms - b.group.used_ms ||
    a.caller.used_ms - b.caller.used_ms ||
    countedMs(first, now_ms) - countedMs(second, now_ms)
  );
}

/** A request that has waited long counts as new, or a stream of its caller's new requests would starve it. */
function countedMs({ request, since_ms }: Waiter, now_ms: number): number {
  return now_ms - since_ms > max_overtaken_ms ? 0 : request.used_ms;
}

export class RequestScheduler {
  readonly #env: Pick<Env, 'after' | 'now_ms'>;
  readonly #soon: (fn: () => void) => void;
  readonly #limits: Limits;
  readonly #admins: Group;
  readonly #others: Group;
  readonly #callers = new Map<string, Share>();
  readonly #waiters = new Set<Waiter>();
  #slice: { readonly request: Request; readonly since_ms: number } | null = null;
  #is_pausing = false;
  #cancelPoll: (() => void) | null = null;
  /** `used_ms` of the class that was served last. */
  #floor_ms = 0;

  /**
   * @param soon Normally `setImmediate`. The default suits a simulation, whose clock does not advance while
   * code runs.
   */
  constructor(
    env: Pick<Env, 'after' | 'now_ms'>,
    soon: (fn: () => void) => void = (fn) => void Promise.resolve().then(fn),
    limits: Partial<Limits> = {},
  ) {
    this.#env = env;
    this.#soon = soon;
    this.#limits = { ...request_limits, ...limits };
    this.#admins = new Group(this.#limits);
    this.#others = new Group(this.#limits);
  }

  /**
   * Yields to the event loop. It replaces `pace` in work that must finish even if the client has
   * disconnected.
   */
  readonly nextTurn = (): Promise<void> => new Promise((resolve) => this.#soon(resolve));

  /**
   * Opens a request, which the caller must close.
   * @param signal Aborted when the client disconnects.
   */
  open({ key, is_admin }: RequestCaller, signal: AbortSignal): ScheduledRequest {
    const group = is_admin ? this.#admins : this.#others;
    const id = `${is_admin} ${key}`;
    const caller = this.#callers.get(id) ?? new Share();
    // This overtakes nobody, because a slot that a queued request may use is given to it at once.
    const is_queued =
      caller.active >= this.#limits.requests_of_caller || group.active >= this.#limits.requests;
    this.#callers.set(id, caller);
    caller.open += 1;
    const request: Request = {
      caller,
      group,
      admission: null,
      leaveQueue: null,
      is_admitted: !is_queued,
      is_counted: false,
      bytes: 0,
      used_ms: 0,
      waiters: 0,
      may_idle: false,
      is_closed: signal.aborted,
    };
    const stop = (): void => {
      request.is_closed = true;
      request.leaveQueue?.();
      if (request.waiters === 0) return;
      for (const waiter of this.#waiters) if (waiter.request === request) this.#take(waiter).reject(gone());
    };
    signal.addEventListener('abort', stop);
    if (is_queued && !request.is_closed) this.#enqueue(request);
    this.#count(request);
    let is_freed = false;
    return {
      caller: key,
      is_queued,
      pace: (bytes = 0) => this.#pace(request, bytes),
      mayIdle: () => {
        request.may_idle = true;
        this.#count(request);
      },
      close: () => {
        if (is_freed) return;
        is_freed = true;
        signal.removeEventListener('abort', stop);
        stop();
        for (const share of [caller, group]) {
          share.bytes -= request.bytes;
          share.large.delete(request);
        }
        this.#count(request);
        caller.open -= 1;
        if (caller.open === 0) this.#callers.delete(id);
      },
    };
  }

  /** Opens a request, starts `work` in its first slice, and closes the request when `work` has ended. */
  async run<T>(caller: RequestCaller, signal: AbortSignal, work: (pace: Pace) => Promise<T>): Promise<T> {
    const { pace, close } = this.open(caller, signal);
    try {
      await pace();
      return await work(pace);
    } finally {
      close();
    }
  }

  #enqueue(request: Request): void {
    const { caller, group } = request;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const leave = (error: Error | null): void => {
      cancelTimeout();
      group.queue.remove(caller, queued);
      request.leaveQueue = null;
      request.is_admitted = error === null;
      this.#count(request);
      if (error) reject(error);
      else resolve();
    };
    const queued: Queued = {
      admit: () => leave(null),
      refuse: () => leave(this.#noSlot(caller, 'too many more are waiting')),
    };
    const { wait_ms } = this.#limits;
    const cancelTimeout = this.#env.after(wait_ms, () =>
      leave(this.#noSlot(caller, `this request has waited ${wait_ms / 1000} s for its turn`)),
    );
    // The request learns of a refusal from `pace`, which it may never call.
    promise.catch(() => undefined);
    request.admission = promise;
    request.leaveQueue = () => leave(gone());
    group.queue.add(caller, queued);
  }

  #noSlot(caller: Share, detail: string): Overloaded {
    const { requests, requests_of_caller } = this.#limits;
    const is_own = caller.active >= requests_of_caller;
    const cause = is_own
      ? `this client already has ${requests_of_caller}`
      : `this node already has ${requests}`;
    return new Overloaded(`${cause} requests in progress, and ${detail}`, is_own);
  }

  #fillSlots(group: Group): void {
    const { requests, requests_of_caller } = this.#limits;
    while (group.active < requests) {
      const next = group.queue.take(({ active }) => active < requests_of_caller);
      if (!next) return;
      next.admit();
    }
  }

  #pace(request: Request, bytes: number): Promise<void> {
    if (request.is_closed) return Promise.reject(gone());
    if (request.admission)
      return request.admission.then(() => {
        request.admission = null;
        return this.#pace(request, bytes);
      });
    const grows = bytes > 0;
    if (bytes !== 0) this.#hold(request, Math.ceil(bytes));
    if (request.bytes > this.#limits.answer_bytes && grows)
      return Promise.reject(new AnswerTooLarge(this.#limits.answer_bytes));
    const now_ms = this.#env.now_ms();
    const slice = this.#slice;
    const has_time = slice?.request === request && now_ms - slice.since_ms < this.#limits.slice_ms;
    if (has_time && (!grows || this.#mayGrow(request))) return Promise.resolve();
    const { caller, group } = request;
    // An idle caller must not accumulate credit for the time that it has not used.
    group.used_ms = Math.max(group.used_ms, this.#floor_ms - this.#limits.slice_ms);
    caller.used_ms = Math.max(caller.used_ms, group.floor_ms);
    return new Promise((resolve, reject) => {
      this.#waiters.add({ request, grows, since_ms: now_ms, resolve, reject });
      request.waiters += 1;
      this.#count(request);
      if (slice === null && !this.#is_pausing) this.#next();
    });
  }

  #hold(request: Request, bytes: number): void {
    request.bytes += bytes;
    for (const share of [request.caller, request.group]) {
      share.bytes += bytes;
      if (request.bytes > this.#limits.small_bytes) share.large.add(request);
      else share.large.delete(request);
    }
    this.#count(request);
  }

  #mayGrow(request: Request): boolean {
    const { small_bytes, caller_bytes, shared_bytes, total_bytes } = this.#limits;
    const { caller, group } = request;
    if (request.bytes <= small_bytes || isFirst(request, group)) return true;
    if (caller.bytes <= caller_bytes) return group.bytes <= total_bytes;
    return isFirst(request, caller) && group.bytes <= shared_bytes;
  }

  #count(request: Request): void {
    const { small_bytes, requests_of_caller } = this.#limits;
    const { caller, group } = request;
    // A request that comes from the queue holds its slot from the start, or one slot would admit them all.
    const wants_slice = request.waiters > 0 || request.admission !== null;
    const is_idle = request.may_idle && !wants_slice && request.bytes <= small_bytes;
    const counts = request.is_admitted && !request.is_closed && !is_idle;
    if (counts === request.is_counted) return;
    request.is_counted = counts;
    // Idle requests resume without asking for a slot, so a caller can exceed its limit. The excess must not
    // take the slots of other callers.
    group.active -= Math.min(caller.active, requests_of_caller);
    caller.active += counts ? 1 : -1;
    group.active += Math.min(caller.active, requests_of_caller);
    if (!counts) this.#fillSlots(group);
  }

  #take(waiter: Waiter): Waiter {
    this.#waiters.delete(waiter);
    waiter.request.waiters -= 1;
    this.#count(waiter.request);
    return waiter;
  }

  /** Grants the next slice to a waiting request. */
  #next(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = null;
    this.#is_pausing = false;
    const now_ms = this.#env.now_ms();
    let best: Waiter | null = null;
    for (const waiter of this.#waiters) {
      const may_run = !waiter.grows || this.#mayGrow(waiter.request);
      if (may_run && (best === null || order(waiter, best, now_ms) < 0)) best = waiter;
    }
    for (const waiter of this.#waiters)
      if (waiter !== best && now_ms - waiter.since_ms > this.#limits.wait_ms)
        this.#take(waiter).reject(new Overloaded('this node is too busy with other requests', false));
    if (best === null) {
      if (this.#waiters.size > 0) this.#cancelPoll = this.#env.after(memory_poll_ms, () => this.#next());
      return;
    }
    const { request } = best;
    this.#floor_ms = Math.max(this.#floor_ms, request.group.used_ms);
    request.group.floor_ms = Math.max(request.group.floor_ms, request.caller.used_ms);
    this.#slice = { request, since_ms: now_ms };
    this.#take(best).resolve();
    this.#soon(() => this.#endSlice(request, now_ms));
  }

  #endSlice(request: Request, since_ms: number): void {
    const length_ms = this.#env.now_ms() - since_ms;
    for (const user of [request, request.caller, request.group]) user.used_ms += length_ms;
    // Raise the starting value for new callers with each slice. Otherwise a stream of new callers would
    // starve the others.
    request.group.floor_ms += length_ms / (this.#waiters.size + 1);
    this.#slice = null;
    if (length_ms < this.#limits.slice_ms) {
      this.#next();
      return;
    }
    this.#is_pausing = true;
    this.#env.after(Math.min(max_pause_ms, length_ms * pause_share), () => this.#next());
  }
}
