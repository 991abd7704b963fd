/** The name of a rehearsal's copy. */

import { checkInstanceName } from '../../../../config/validate.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { findInstance } from '../../common/lookup.ts';

/** For use inside `learn`. The usual name may be too long, or another instance may have it. */
export function freeCopyName({ state, draw }: RunContext, site: string, original: string): string {
  const usual = `rehearsal.${original}`;
  const holder = findInstance(state, usual);
  // The copies of this site's last rehearsal are removed first.
  const is_free = holder === undefined || holder.rehearsal?.site === site;
  return is_free && checkInstanceName(usual) === null ? usual : `rehearsal.${draw.uuid()}`;
}
