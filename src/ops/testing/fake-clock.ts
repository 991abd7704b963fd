/** A fake clock whose time only passes when a test advances it. */

import type { OpsPorts } from '../types.ts';

export interface FakeClock extends Pick<OpsPorts, 'now_ms' | 'wall_s' | 'after'> {
  /** Lets timers due within `ms` fire, in order. */
  advance(ms: number): void;
}

export function createFakeClock(): FakeClock {
  let timers: { at_ms: number; fn: () => void }[] = [];
  let now_ms = 0;
  return {
    now_ms: () => now_ms,
    wall_s: () => 1_000_000 + now_ms / 1000,
    after(delay_ms, fn) {
      const timer = { at_ms: now_ms + delay_ms, fn };
      timers.push(timer);
      return () => {
        timers = timers.filter((each) => each !== timer);
      };
    },
    advance(ms) {
      const until_ms = now_ms + ms;
      for (;;) {
        const next = timers.filter((timer) => timer.at_ms <= until_ms).sort((a, b) => a.at_ms - b.at_ms)[0];
        if (!next) break;
        timers = timers.filter((timer) => timer !== next);
        now_ms = next.at_ms;
        next.fn();
      }
      now_ms = until_ms;
    },
  };
}
