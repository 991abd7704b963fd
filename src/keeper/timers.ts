import type { Env } from '../runtime/env.ts';

/** Real timers. The keeper does not load the rest of the agent's environment, because it must stay small. */
export const timers: Pick<Env, 'after'> = {
  after(delay_ms, fn) {
    const timer = setTimeout(fn, delay_ms);
    return () => clearTimeout(timer);
  },
};
