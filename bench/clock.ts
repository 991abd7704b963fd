/**
 * Timing helpers for the benchmarks. All processes of this machine share the clock, so their timestamps can
 * be compared.
 */
import { readFileSync } from 'node:fs';

/** Monotonic, in milliseconds; the same for every process of this machine. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Load average of the last minute. */
export function load1(): number {
  return Number(readFileSync('/proc/loadavg', 'utf8').split(' ')[0]);
}

/**
 * Calls `poll` every `every_ms` until it returns something other than null. After `timeout_ms` it rejects
 * with a message that names `what`.
 */
export async function until<T>(
  what: string,
  timeout_ms: number,
  every_ms: number,
  poll: () => Promise<T | null> | T | null,
): Promise<T> {
  const deadline_ms = nowMs() + timeout_ms;
  for (;;) {
    const answer = await poll();
    if (answer !== null) return answer;
    if (nowMs() > deadline_ms) throw new Error(`waited ${timeout_ms / 1000} s in vain for ${what}`);
    await sleep(every_ms);
  }
}
