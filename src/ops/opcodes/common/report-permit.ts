/** Obtains the permit for a loss whose surviving copy is known from a step's result. */

import { judgeReport } from '../../../config/copies/reported.ts';
import { type Loss, type Permit, permitWithoutProof } from '../../../config/copies/rule.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';

/**
 * Like `ctx.permit`, but it asks no host. Call it only after a step has shown that the survivor is complete.
 * @throws OpError with the refusal.
 */
export function permitByReport(ctx: RunContext, describe: () => Loss): Permit {
  if (ctx.upcoming() !== null) return permitWithoutProof('asked', 'what an earlier leader has given up');
  const verdict = judgeReport(describe(), null);
  if (verdict.kind === 'permit') return verdict;
  throw new OpError('OpPrereqError', verdict.message, 'wrong_state', verdict.info);
}
