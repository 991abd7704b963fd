/**
 * A new attempt has to read and compare what was sent before, so a long transfer waits for a link that is
 * down.
 */

import { CallRefused } from '../../../../drivers/site-link/types.ts';
import type { Env } from '../../../../runtime/env.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import type { AskSite } from '../protocol.ts';

const retry_ms = 2_000;
const max_outage_ms = 300_000;
/**
 * A large transfer ends only if one attempt compares all of it, so each second of comparing is worth a second
 * of waiting.
 */
const compared_bytes_per_ms = 50_000;
export const max_resumed_outage_ms = 3_600_000;
/** It waits this many times as long as it has worked, because it holds the instance's lock meanwhile. */
const patience_factor = 5;

/** Repeats the unanswered calls of one transfer, which begins now. */
export function outlastOutages(
  ask: AskSite,
  env: Pick<Env, 'now_ms' | 'after'>,
  reused: { readonly bytes: number } = { bytes: 0 },
): AskSite {
  const began_ms = env.now_ms();
  return async (site, call, params, signal) => {
    const longest_ms = Math.min(max_resumed_outage_ms, max_outage_ms + reused.bytes / compared_bytes_per_ms);
    const until_ms = env.now_ms() + Math.min(longest_ms, patience_factor * (env.now_ms() - began_ms));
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
