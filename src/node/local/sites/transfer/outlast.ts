/**
 * Lets a transfer of disks between paired clusters (sites) survive an outage of the link by retrying its
 * calls. Waiting is worthwhile for a long transfer, because a new attempt would have to read and compare
 * everything that was sent before.
 */

import { CallRefused } from '../../../../drivers/site-link/types.ts';
import type { Env } from '../../../../runtime/env.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import type { AskSite } from '../protocol.ts';

const retry_ms = 2_000;
const max_outage_ms = 300_000;
/**
 * The assumed speed at which data from earlier attempts is compared. A large transfer finishes only if one
 * attempt compares all of that data, so each second of comparing extends the tolerated outage by a second.
 */
const compared_bytes_per_ms = 50_000;
export const max_resumed_outage_ms = 3_600_000;
/**
 * A transfer waits for the link at most this many times as long as it has been running, because it holds the
 * instance's lock while it waits.
 */
const max_wait_factor = 5;

/** Wraps `ask` so that unanswered calls are retried. Call it when a transfer begins. */
export function outlastOutages(
  ask: AskSite,
  env: Pick<Env, 'now_ms' | 'after'>,
  reused: { readonly bytes: number } = { bytes: 0 },
): AskSite {
  const began_ms = env.now_ms();
  return async (site, call, params, signal) => {
    const longest_ms = Math.min(max_resumed_outage_ms, max_outage_ms + reused.bytes / compared_bytes_per_ms);
    const until_ms = env.now_ms() + Math.min(longest_ms, max_wait_factor * (env.now_ms() - began_ms));
    for (;;) {
      signal?.throwIfAborted();
      try {
        return await ask(site, call, params, signal);
      } catch (error) {
        if (error instanceof CallRefused || signal?.aborted || env.now_ms() >= until_ms) throw error;
      }
      await sleep(env, retry_ms);
    }
  };
}
