import type { Env } from './env.ts';

/** Beyond this delay a timer would fire at once. */
const longest_delay_ms = 2 ** 31 - 1;

/** The real timer, which also works in a browser. */
export const realAfter: Env['after'] = (delay_ms, fn) => {
  const timer = setTimeout(fn, Math.min(longest_delay_ms, Math.max(0, delay_ms)));
  return () => clearTimeout(timer);
};
