/** A long wait that is given up early where it gets nowhere. */
import type { RunContext } from './op-context.ts';

export interface Patience {
  readonly timeout_ms: number;
  /** Follows "waiting for". */
  readonly what?: string;
  /** Nothing can be expected just now. */
  isStuck(): boolean;
  /** For how long that is borne, each time anew. */
  readonly stuck_ms: number;
}

/** Not recorded: waits until something holds, and says how the wait ended. Throws as `until` does. */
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
