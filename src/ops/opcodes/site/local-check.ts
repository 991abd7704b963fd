/**
 * Checks whether the standbys (stopped copies of another cluster's instances) could start in this cluster. It
 * is used before they take over from their originals, or before a rehearsal of that. The check adds nothing
 * to the job's recorded steps.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { EngineStopped } from '../../engine/op-result.ts';
import type { Chosen } from './chosen.ts';
import { notes } from './standby/differences.ts';
import { isHostDown } from './standby/relocate.ts';

export interface Candidate extends Chosen {
  readonly point: string | null;
  readonly start: boolean;
}

/**
 * Logs a warning for each way in which a standby differs from its original. Resolves to the reasons why
 * guests would not start, by instance UUID. If the check itself fails, that is only a warning.
 */
export async function checkHere(
  ctx: RunContext,
  candidates: readonly Candidate[],
): Promise<ReadonlyMap<string, string>> {
  const questions = candidates.map(({ uuid, point, start }) => ({ instance: uuid, point, start }));
  const checks = await ctx.ports.sites?.checkHere(questions).catch(async (error: Error) => {
    if (error instanceof EngineStopped) throw error;
    await ctx.log(`could not check the standbys: ${error.message}`, 'warning');
    return [];
  });
  const obstacles = new Map<string, string>();
  for (const [at, { uuid, name }] of candidates.entries()) {
    const { obstacle = null, warnings = ctx.state.get('site_replicas', uuid)?.warnings ?? [] } =
      checks?.[at] ?? {};
    for (const text of warnings) await ctx.log(`${name}: ${text}`, 'warning');
    if (obstacle === null) continue;
    const node = ctx.state.get('instances', uuid)?.owner.node;
    if (node !== undefined && isHostDown(ctx.state, node))
      await ctx.log(`${name}: ${notes.unchecked}, because it needs another node: ${obstacle}`, 'warning');
    else obstacles.set(uuid, obstacle);
  }
  return obstacles;
}
