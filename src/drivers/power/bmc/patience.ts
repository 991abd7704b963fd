/** Repeats a request to a BMC that is busy or briefly unreachable. */
import { setTimeout as sleep } from 'node:timers/promises';
import { steadyMs } from '../../process/steady-clock.ts';
import { type BmcTrouble, troubleOf } from '../types.ts';

const pause_ms = 1_000;

/**
 * Repeats `attempt` while it fails with one of the `troubles`, and rejects with its last error when the time
 * is up. `attempt` gets the time that is left.
 */
export async function retrying<T>(
  troubles: readonly BmcTrouble[],
  timeout_ms: number,
  attempt: (left_ms: number) => Promise<T>,
): Promise<T> {
  const deadline_ms = steadyMs() + timeout_ms;
  for (let left_ms = timeout_ms; ; left_ms = Math.max(pause_ms, Math.round(deadline_ms - steadyMs()))) {
    try {
      return await attempt(left_ms);
    } catch (error) {
      const trouble = troubleOf(error);
      if (trouble === null || !troubles.includes(trouble) || deadline_ms - steadyMs() < 2 * pause_ms)
        throw error;
    }
    await sleep(pause_ms);
  }
}
