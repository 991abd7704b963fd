/** Warns of a copy that was read from a doubtful replica, when it is made and when it is used. */

import type { Doubt } from '../../../config/copies/doubt-marks.ts';
import { doubtText } from '../../../config/copies/doubt-text.ts';
import type { RunContext } from '../../engine/op-context.ts';

type Mark = Doubt | null | undefined;

export async function warnOfDoubtfulCopy(
  ctx: RunContext,
  what: string,
  doubt: Mark,
  instance_name: string,
): Promise<void> {
  if (doubt)
    await ctx.log(
      `${doubtText(what, doubt)}; keep an earlier one, and see skein instance why ${instance_name}`,
      'warning',
    );
}

export async function warnOfDoubtfulSource(ctx: RunContext, what: string, doubt: Mark): Promise<void> {
  if (doubt)
    await ctx.log(`${doubtText(what, doubt)}; check the data in the guest, or use an earlier one`, 'warning');
}
