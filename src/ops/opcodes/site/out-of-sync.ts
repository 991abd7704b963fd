/**
 * Warns of guests that run with an out-of-sync secondary replica. This can happen just after a guest has
 * moved to a paired cluster (another site).
 */
import type { StateView } from '../../../config/api.ts';
import type { RunContext } from '../../engine/op-context.ts';
import type { Chosen } from './chosen.ts';

export function runsOutOfSync(state: Pick<StateView, 'get'>, uuid: string): boolean {
  const instance = state.get('instances', uuid);
  return (
    instance?.admin_state === 'up' &&
    instance.disks.some((disk) => state.get('disks', disk)?.mirror?.in_sync.length === 1)
  );
}

/** @param site where the instances run now, or null for this site */
export async function warnOutOfSync(
  ctx: RunContext,
  site: string | null,
  chosen: readonly Chosen[],
): Promise<void> {
  const uuids = chosen.map(({ uuid }) => uuid);
  const found = await ctx.learn('out-of-sync', async (): Promise<readonly string[]> => {
    if (site === null) return uuids.filter((uuid) => runsOutOfSync(ctx.state, uuid));
    // Errors are ignored, because a site with an earlier release cannot answer this, and the guests have
    // moved in any case.
    return uuids.length === 0 ? [] : await ctx.ports.sites!.outOfSync(site, uuids).catch(() => []);
  });
  const where = site === null ? '' : ` at site ${site}`;
  for (const { name } of chosen.filter(({ uuid }) => found.includes(uuid)))
    await ctx.log(
      `instance ${name} runs with its secondary replica out of sync, and cannot fail over until the resync is complete; see skein instance info ${name}${where}`,
      'warning',
    );
}
