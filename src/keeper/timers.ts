import type { Env } from '../runtime/env.ts';

/**
 * Real timers for the keeper, the host's supervisor process. It does not load the rest of the node agent's
 * `Env`, because it must stay small.
 */
export const timers: Pick<Env, 'after'> = {
  after(delay_ms, fn) {
    const timer = setTimeout(fn, delay_ms);
    return () => clearTimeout(timer);
  },
};
