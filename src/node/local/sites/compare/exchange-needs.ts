/**
 * Implements both ends of the `compare` call, in which two paired clusters (sites) compare the networks,
 * projects and other objects that their replicated instances need. Neither end changes anything.
 */

import type { Site } from '../../../../config/sites/site.ts';
import { hasReason } from '../../../../errors/error-info.ts';
import type { SiteHandler, SiteWorld } from '../types.ts';
import type { SiteComparison } from './compare-types.ts';
import { differencesFrom } from './differences.ts';
import { needsOf } from './needs.ts';

export const answerCompare: SiteHandler<'compare'> = (world, site, { needs }) =>
  Promise.resolve({
    needs: needsOf(world.state, site.name),
    differences: differencesFrom(world.state, site, needs).map(({ kind, name, state, fields }) => ({
      kind,
      name,
      state,
      fields,
    })),
  });

export async function compareWith(
  { state, sites }: Pick<SiteWorld, 'state' | 'sites'>,
  site: Site,
  signal?: AbortSignal,
): Promise<SiteComparison> {
  const { name } = site;
  try {
    const { needs, differences } = await sites.ask(name, 'compare', { needs: needsOf(state, name) }, signal);
    return { name, error: null, here: differencesFrom(state, site, needs), there: differences };
  } catch (failure) {
    const { message } = failure as Error;
    const error = hasReason(failure, 'unknown-method')
      ? `site ${name} runs an earlier release, which cannot compare settings; upgrade all of its nodes`
      : message;
    return { name, error, here: [], there: [] };
  }
}
