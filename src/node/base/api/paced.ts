/**
 * Helpers that process large values in small steps, so that other work can run in between
 * (request-scheduler.ts).
 */
import type { StateView } from '../../../config/api.ts';
import type { Env } from '../../../runtime/env.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { redactSecrets } from '../../../text/redact.ts';
import type { Pace } from './request-scheduler.ts';

/** A value of this size is handled in one piece, which takes well under a millisecond. */
export const piece_bytes = 32 * 1024;

/**
 * Estimates both the memory size of a JSON value and the length of its text.
 * @param enough Counting stops beyond this size, so that the call is cheap for a value of any size.
 */
export function sizeOf(value: unknown, enough = Number.POSITIVE_INFINITY): number {
  if (typeof value === 'string') return 8 + value.length;
  if (typeof value !== 'object' || value === null) return 8;
  if (ArrayBuffer.isView(value)) return value.byteLength;
  let size = 32;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length && size <= enough; at += 1) size += sizeOf(value[at], enough - size);
    return size;
  }
  for (const key in value) {
    if (size > enough) break;
    size += key.length + sizeOf((value as Record<string, unknown>)[key], enough - size);
  }
  return size;
}

export const isSmall = (value: unknown): boolean => sizeOf(value, piece_bytes) <= piece_bytes;

/**
 * Like `items.map(change)`, but lets other work run between the items.
 * @param bytesOf Returns the memory that a result adds, such as {@link sizeOf}.
 */
export async function mapPaced<T, R>(
  items: Iterable<T>,
  pace: Pace,
  change: (item: T) => R,
  bytesOf: (result: R) => number = () => 0,
): Promise<R[]> {
  const results: R[] = [];
  await pace();
  for (const item of items) {
    const result = change(item);
    results.push(result);
    await pace(bytesOf(result));
  }
  return results;
}

/**
 * A computation that can run with or without pauses. Each step yields the bytes that it has allocated since
 * the previous step.
 */
export type Steps<T> = Generator<number, T, void>;

export async function runPaced<T>(steps: Steps<T>, pace: Pace): Promise<T> {
  await pace();
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value;
    await pace(step.value);
  }
}

/**
 * Runs steps that read `input.state`. They all see it as it is now, although entries are applied between
 * them.
 */
export async function runPinned<Input extends { readonly state: StateView }, T>(
  input: Input,
  steps: (input: Input) => Steps<T>,
  pace: Pace,
): Promise<T> {
  const pinned = input.state.pin?.();
  try {
    return await runPaced(steps({ ...input, state: pinned ?? input.state }), pace);
  } finally {
    pinned?.release();
  }
}

const own_slice_ms = 8;

/**
 * Returns the pace of one piece of the agent's own work, which must not wait behind the requests of users.
 */
export function ownPace(env: Pick<Env, 'now_ms' | 'after'>): Pace {
  let until_ms = env.now_ms() + own_slice_ms;
  return async () => {
    if (env.now_ms() < until_ms) return;
    await sleep(env, 0);
    until_ms = env.now_ms() + own_slice_ms;
  };
}

const items_per_step = 64;

/** Calls `visit` for each item, in steps. A call must take no more than some microseconds. */
export function* eachInSteps<T>(items: Iterable<T>, visit: (item: T) => void): Steps<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if (++count % items_per_step === 0) yield 0;
  }
}

/** Runs all steps without a pause. Use it only for work that is known to be small. */
export function runAtOnce<T>(steps: Steps<T>): T {
  for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value;
}

function* redactionSteps(value: unknown): Steps<unknown> {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || isSmall(value)) {
    yield 0;
    return redactSecrets(value);
  }
  // A string is redacted together with its key, or with the first item of its pair, because that name may
  // mark it as a secret.
  if (Array.isArray(value)) {
    const items: unknown[] = [];
    for (const [at, item] of value.entries()) {
      const is_named = at === 1 && typeof item === 'string' && typeof value[0] === 'string';
      items.push(is_named ? redactSecrets([value[0], item])[1] : yield* redactionSteps(item));
    }
    return items;
  }
  const entries: [string, unknown][] = [];
  for (const [key, item] of Object.entries(value)) {
    const is_text = typeof item === 'string';
    entries.push([key, is_text ? redactSecrets({ [key]: item })[key] : yield* redactionSteps(item)]);
    yield 0;
  }
  return Object.fromEntries(entries);
}

/** Gives the same result as `redactSecrets`. */
export async function redactPaced<T>(value: T, pace: Pace): Promise<T> {
  return isSmall(value) ? redactSecrets(value) : ((await runPaced(redactionSteps(value), pace)) as T);
}

/**
 * Wraps `pace` for work whose result may be dropped while the request goes on. `release` gives back the
 * memory that the work has reported so far.
 */
export function releasable(pace: Pace): { readonly pace: Pace; release(): Promise<void> } {
  let held_bytes = 0;
  return {
    pace(bytes = 0) {
      held_bytes += Math.ceil(bytes);
      return pace(bytes);
    },
    release() {
      const bytes = held_bytes;
      held_bytes = 0;
      return pace(-bytes);
    },
  };
}
