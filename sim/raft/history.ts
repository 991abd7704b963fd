/**
 * Records the clients' operations and their results. Every call and every return gets a unique timestamp, so
 * their order is always clear: events at the same virtual time are a microsecond apart.
 *
 * Operations on registers go to the linearizability checker, and those on lists are checked here. Since
 * unique values are appended, every state of a list is a prefix of its final state, which reveals the whole
 * order (as in Elle; Kingsbury and Alvaro, VLDB 2020).
 */
import type { Operation } from '../history/check.ts';
import type { Value } from './kv.ts';

export type Outcome = 'ok' | 'failed' | 'unknown';

export interface Op {
  readonly id: number;
  readonly client: number;
  readonly type: 'get' | 'put' | 'cas' | 'append';
  readonly key: string;
  readonly value: number | null;
  readonly expected: number | null;
  /** The call time. This and `return` are in microseconds. */
  readonly call: number;
  /** The return time, or 0 while the operation is in progress. */
  return: number;
  outcome: Outcome;
  result: Value | boolean;
}

export class History {
  readonly ops: Op[] = [];
  /** The value that each client last read from each register. */
  readonly #seen = new Map<string, number>();
  readonly #clock_us: () => number;
  #last_us = 0;

  /** @param clock_us Returns the virtual time. */
  constructor(clock_us: () => number) {
    this.#clock_us = clock_us;
  }

  begin(client: number, type: Op['type'], key: string, value: number | null, expected: number | null): Op {
    const id = this.ops.length + 1;
    const call = this.#moment();
    const op: Op = {
      id,
      client,
      type,
      key,
      value,
      expected,
      call,
      return: 0,
      outcome: 'unknown',
      result: null,
    };
    this.ops.push(op);
    return op;
  }

  end(op: Op, outcome: Outcome, result: Value | boolean = null): void {
    op.return = this.#moment();
    op.outcome = outcome;
    op.result = result;
    if (op.type === 'get' && outcome === 'ok' && typeof result === 'number')
      this.#seen.set(`${op.client} ${op.key}`, result);
  }

  #moment(): number {
    this.#last_us = Math.max(this.#last_us + 1, Math.floor(this.#clock_us()));
    return this.#last_us;
  }

  /** Returns the value that this client last read from a register, or null if there is none. */
  lastSeen(client: number, key: string): number | null {
    return this.#seen.get(`${client} ${key}`) ?? null;
  }

  /**
   * The register operations for the checker, without those that have certainly failed and without unanswered
   * reads.
   */
  get operations(): readonly Operation[] {
    const kinds = { get: 'read', put: 'write', cas: 'cas' } as const;
    const list: Operation[] = [];
    for (const op of this.ops) {
      if (op.type === 'append' || op.key.startsWith('list')) continue;
      if (op.outcome === 'failed' || (op.type === 'get' && op.outcome !== 'ok')) continue;
      const { client, key, value, expected, call, result } = op;
      const ended = op.outcome === 'ok' ? op.return : null;
      list.push({ client, kind: kinds[op.type], key, value, expected, result, call, return: ended });
    }
    return list;
  }

  /**
   * Checks the list operations against the final content of each list. Returns the first problem, or null.
   */
  brokenLists(final: (key: string) => Value): string | null {
    const keys = new Set(this.ops.filter((op) => op.key.startsWith('list')).map((op) => op.key));
    for (const key of keys) {
      const last = final(key);
      const problem = brokenList(
        this.ops.filter((op) => op.key === key),
        Array.isArray(last) ? last : [],
      );
      if (problem !== null) return `${key}: ${problem}`;
    }
    return null;
  }
}

function brokenList(ops: readonly Op[], final: readonly number[]): string | null {
  const place = new Map(final.map((value, i) => [value, i]));
  if (place.size !== final.length) return 'an append took effect twice';
  // Go through all calls and returns in time order. `floor` is the list length that is known so far, which
  // every later call must see.
  const events = ops
    .flatMap((op) => [
      { at: op.call, op, ended: false },
      { at: op.return, op, ended: true },
    ])
    .filter((event) => event.at > 0)
    .sort((a, b) => a.at - b.at);
  const floor_at_call = new Map<number, number>();
  let floor = 0;
  for (const { op, ended } of events) {
    if (!ended) {
      floor_at_call.set(op.id, floor);
      continue;
    }
    const least = floor_at_call.get(op.id)!;
    if (op.type === 'append') {
      const at = place.get(op.value!);
      if (op.outcome === 'failed' && at !== undefined) return `append ${op.id} failed for sure and is there`;
      if (op.outcome !== 'ok') continue;
      if (at === undefined) return `append ${op.id} was acknowledged and is lost`;
      if (at < least) return `append ${op.id} stands before one acknowledged earlier`;
      floor = Math.max(floor, at + 1);
    } else if (op.outcome === 'ok') {
      const seen = Array.isArray(op.result) ? op.result : [];
      if (seen.some((value, i) => final[i] !== value)) return `read ${op.id} saw what never was`;
      if (seen.length < least) return `read ${op.id} saw ${seen.length} items, ${least} were known: stale`;
      floor = Math.max(floor, seen.length);
    }
  }
  // No read may see a value before its append was called.
  const called = new Map(ops.filter((op) => op.type === 'append').map((op) => [op.value, op.call]));
  for (const op of ops) {
    if (op.type !== 'get' || !Array.isArray(op.result)) continue;
    const early = op.result.find((value) => (called.get(value) ?? Number.POSITIVE_INFINITY) > op.return);
    if (early !== undefined) return `read ${op.id} saw ${early} before it was appended`;
  }
  return null;
}
