/** Keeps the list of recovery points true when an administrator deletes some of them as backups. */

import type { RunContext } from '../../engine/op-context.ts';
import type { SeriesRef } from '../../verbs/backup-verbs.ts';
import { wrongState } from './chosen.ts';

/** Call it before the files are deleted, so that no promotion chooses them meanwhile. It may pass the point of no return. */
export async function forgetPoints(
  ctx: RunContext,
  series: SeriesRef,
  ids: readonly string[],
): Promise<void> {
  const { state } = ctx;
  const replica = state
    .list('site_replicas')
    .find(({ site, folder }) => folder === series.name && state.get('sites', site)?.target === series.target);
  if (replica === undefined) return;
  const { instance, role, applied, loading, incoming, points } = replica;
  const in_use =
    role === 'standby' && state.get('instances', instance) ? [applied, loading?.from, loading?.to] : [];
  const needed = ids.find((id) => id === incoming?.id || in_use.includes(id));
  if (needed !== undefined)
    throw wrongState(
      `the standby of ${series.name} needs recovery point ${needed}; wait for a newer point, or remove the standby first`,
    );
  ctx.pointOfNoReturn();
  const known = points.map(({ id }) => id).filter((id) => ids.includes(id));
  await ctx.commit('forget-points', [
    { type: 'replica-points-remove', time: ctx.wall(), instance, ids: known },
  ]);
}
