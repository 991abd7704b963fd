/**
 * Keeps the recorded list of recovery points correct when an administrator deletes some of them as ordinary
 * backups. A recovery point is a backup that a paired cluster (site) has sent, and from which the local
 * stopped copy of the instance (the standby) is written.
 */

import type { StateView } from '../../../config/api.ts';
import type { RunContext } from '../../engine/op-context.ts';
import type { SeriesRef } from '../../verbs/backup-verbs.ts';
import { wrongState } from './chosen.ts';

/**
 * Returns the UUIDs of the instances that have any of these recovery points.
 * @throws OpError if a standby needs one of the points.
 */
function holdersOf(state: StateView, site: string, ids: readonly string[]): readonly string[] {
  const replicas = state.list('site_replicas').filter((replica) => replica.site === site);
  return replicas.flatMap(({ instance, folder, role, applied, loading, incoming, points }) => {
    const in_use =
      role === 'standby' && state.get('instances', instance) ? [applied, loading?.from, loading?.to] : [];
    const needed = ids.find((id) => id === incoming?.id || in_use.includes(id));
    if (needed !== undefined)
      throw wrongState(
        `the standby of ${folder} needs recovery point ${needed}; wait for a newer point, or remove the standby first`,
      );
    return points.some(({ id }) => ids.includes(id)) ? instance : [];
  });
}

/**
 * Removes the points from the records. Call it before their files are deleted, so that no takeover from the
 * other site chooses them in the meantime. Afterwards the opcode may no longer be rolled back.
 */
export async function forgetPoints(
  ctx: RunContext,
  series: SeriesRef,
  ids: readonly string[],
): Promise<void> {
  const site = ctx.state.list('sites').find(({ target }) => target === series.target);
  if (site === undefined) return;
  const holders = await ctx.learn('holders', () => holdersOf(ctx.state, site.name, ids));
  ctx.pointOfNoReturn();
  await ctx.commit(
    'forget-points',
    holders.map((instance) => ({ type: 'replica-points-remove', time: ctx.wall(), instance, ids })),
  );
}
