/**
 * Turns diverged instances into standbys (stopped copies), so that the data of a paired cluster (the other
 * site) may replace their disks. An instance has diverged if the other site took it over by force, so its
 * disks here may have writes that exist nowhere else.
 */

import { isPromotedUncompared } from '../../../config/sites/comparison.ts';
import { uncomparedWarning } from '../../../text/site-warnings.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared } from '../common/lookup.ts';
import { choice_params, chooseReplicas, namesOf } from './chosen.ts';

const parse = parser({ site_name: name, ...choice_params });

export const siteRelease: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_SITE_RELEASE',
  version: 1,
  rights: 'cluster',
  parse,
  summary: ({ site_name }) => summary('OP_SITE_RELEASE', site_name),
  // No instance lock is needed. A job that is copying the disks holds the instance's lock, so the first
  // transfer waits for it.
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const chosen = await ctx.learn('instances', () => chooseReplicas(ctx.state, given, ['diverged']));
    await ctx.log(`instances to release: ${namesOf(chosen)}`);
    const uncompared = chosen.filter(({ uuid }) => {
      const replica = ctx.state.get('site_replicas', uuid);
      return replica && isPromotedUncompared(replica);
    });
    if (uncompared.length > 0)
      await ctx.log(uncomparedWarning(given.site_name, namesOf(uncompared)), 'warning');
    ctx.pointOfNoReturn();
    const instances = chosen.map(({ uuid }) => uuid);
    await ctx.commit('release', [{ type: 'replicas-release', time: ctx.wall(), instances }]);
    await ctx.log(
      `site ${given.site_name} now replicates to this site; to move the guests back, run skein site switch there`,
    );
    return null;
  },
};
