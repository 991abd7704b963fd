/**
 * Chooses the name of the temporary instance that a rehearsal (a test of disaster recovery) boots in place of
 * an instance that is replicated from a paired cluster (site).
 */

import { checkInstanceName } from '../../../../config/validate.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { findInstance } from '../../common/lookup.ts';

/** Returns `rehearsal.NAME`, or a random name if that is too long or taken. Call it inside `ctx.learn`. */
export function freeCopyName({ state, draw }: RunContext, site: string, original: string): string {
  const usual = `rehearsal.${original}`;
  const holder = findInstance(state, usual);
  // A copy from this site's previous rehearsal does not block the name, because it is removed first.
  const is_free = holder === undefined || holder.rehearsal?.site === site;
  return is_free && checkInstanceName(usual) === null ? usual : `rehearsal.${draw.uuid()}`;
}
