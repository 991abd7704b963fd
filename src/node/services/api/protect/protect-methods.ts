/** The API method that plans `ha protect`, for its dry run, its real run and the web interface. */
import * as z from 'zod';
import type { StateView } from '../../../../config/api.ts';
import type { Instance } from '../../../../config/model.ts';
import { findNamedInstance } from '../../../../ops/engine/full-names.ts';
import { shorten } from '../../../../ops/params.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { mayAll, pinned, readsPlans } from '../../../base/api/bearer.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import { predictionView } from '../../../cluster/ha/prediction-view.ts';
import { currentTakeovers } from '../../query/recent-takeovers.ts';
import { withPreview } from '../methods/run-preview.ts';
import { planProtection } from './plan-protection.ts';
import type { ProtectPlan } from './protect-types.ts';

const by_name = new Intl.Collator('en', { numeric: true });

function instancesNamed(state: StateView, names: readonly string[]): readonly Instance[] {
  if (names.length === 0) return state.list('instances').toSorted((a, b) => by_name.compare(a.name, b.name));
  const found = names.map((name) => {
    const instance = findNamedInstance(state, name);
    if (instance) return instance;
    throw new ApiFailure('not-found', `there is no instance ${shorten(name)}`, 'skein instance list');
  });
  return [...new Set(found)];
}

export const protect_methods = {
  /** Returns the steps that make the instances fail over automatically. It changes nothing. */
  'ha.protect-plan': clusterMethod({
    params: z.object({
      instances: z.array(z.string().min(1).max(255)).max(10_000).optional(),
      all: z.boolean().optional(),
      allow_restart: z.boolean().optional(),
      shutdown_timeout_s: z.int().min(0).max(86_400).optional(),
      /** If false, the job of a conversion chooses its secondary node again. */
      names_secondary: z.boolean().optional(),
    }),
    access(who, params, pass) {
      const given = { ...params, ...(!mayAll(who, 'cluster', 'modify') && { names_secondary: false }) };
      const { instances } = params;
      const reads_plans = mayAll(who, 'node', 'read') && mayAll(who, 'instance', 'read');
      if (reads_plans || params.all || !instances?.length) return readsPlans(who, given, pass);
      // Whoever may move an instance learns as much about the nodes from the dry run of a move.
      return pass({ ...given, instances: instances.map((name) => pinned(who, 'instance', 'move', name)) });
    },
    async run(member, params, ctx): Promise<ProtectPlan> {
      const { instances = [], all = false, allow_restart = false } = params;
      const { shutdown_timeout_s = 120, names_secondary = true } = params;
      if (all === instances.length > 0)
        throw new ApiFailure(
          'invalid',
          'expected either instances or all',
          'skein ha protect --all --dry-run',
        );
      await readState(member, false, true);
      const takeoverOf = await currentTakeovers(member);
      const wishes = { all, allow_restart, shutdown_timeout_s, names_secondary };
      return withPreview(member, ctx, (preview) =>
        planProtection(
          predictionView(member),
          takeoverOf,
          preview,
          instancesNamed(member.state, instances),
          wishes,
        ),
      );
    },
  }),
};
