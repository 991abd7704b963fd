/** The options of a long wait that ends early if there is no progress. */
import type { RunContext } from './op-context.ts';

export interface Patience {
  readonly timeout_ms: number;
  /** Completes the message "waiting for …". */
  readonly what?: string;
  /** Returns true while no progress can be expected. */
  isStuck(): boolean;
  /** How long `isStuck` may stay true without interruption before the wait is given up. */
  readonly stuck_ms: number;
}

/**
 * Waits until `holds` returns true, and returns how the wait ended. No step is recorded. Throws if
 * cancellation was requested.
 */
export async function untilOrStuck(
  ctx: Pick<RunContext, 'until' | 'now_ms'>,
  holds: () => boolean,
  { timeout_ms, what, isStuck, stuck_ms }: Patience,
): Promise<'holds' | 'stuck' | 'late'> {
  const end_ms = ctx.now_ms() + timeout_ms;
  while (!holds()) {
    const left_ms = end_ms - ctx.now_ms();
    if (left_ms <= 0) return 'late';
    if (!isStuck()) await ctx.until(() => holds() || isStuck(), left_ms, what);
    else if (!(await ctx.until(() => holds() || !isStuck(), stuck_ms, what))) return 'stuck';
  }
  return 'holds';
}
