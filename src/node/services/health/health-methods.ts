/** The methods of the local API that judge the cluster. They answer with or without a leader. */

import * as z from 'zod';
import { namesAllowed } from '../../../config/access/api-token.ts';
import type { NamedKind } from '../../../ops/rights.ts';
import { mayAll, needAll, readsHosts } from '../../base/api/bearer.ts';
import { clusterMethod, no_params } from '../../base/api/method.ts';
import { runPinned } from '../../base/api/paced.ts';
import { type Pace, unpaced } from '../../base/api/request-scheduler.ts';
import type { Member } from '../../base/member-types.ts';
import { isMember } from '../access/members/reader.ts';
import type { FactCollector } from './collect-facts.ts';
import type { Health, Readable } from './health-types.ts';
import { readReadiness } from './readiness/read-readiness.ts';
import type { Readiness } from './readiness/readiness-types.ts';
import { everything, summarySteps } from './summarize.ts';

const patterns = z.array(z.string());

export async function readHealth(
  member: Member,
  collector: FactCollector,
  readable: Readable = everything,
  pace: Pace = unpaced,
): Promise<Health> {
  const facts = await collector.read();
  const stale_s =
    facts.leader === null ? Math.round((member.env.now_ms() - member.appliedAt()) / 1000) : null;
  return await runPinned(facts, (pinned) => summarySteps(pinned, readable, stale_s), pace);
}

export interface HealthDeps {
  readonly member: Member;
  readonly collector: FactCollector;
}

export const health_methods = {
  /** Returns what is done and what is missing before production. It needs no leader. */
  'cluster.readiness': clusterMethod({
    params: no_params,
    access: readsHosts,
    run: ({ member, collector }: HealthDeps, _params, { pace }): Promise<Readiness> =>
      readReadiness(member, collector, pace),
  }),
  /**
   * Returns the cluster's health. It needs no leader. `readable` limits it to the nodes and instances that
   * the caller may read, and without it all are covered.
   */
  health: clusterMethod({
    params: z.object({
      readable: z
        .object({
          node: patterns,
          instance: patterns,
          projects: z.exactOptional(patterns),
          without_cluster: z.exactOptional(z.boolean()),
        })
        .optional(),
    }),
    access: (who, _params, pass) => {
      if (!isMember(who)) needAll(who, 'cluster', 'read', 'the health of the cluster');
      const names = (kind: NamedKind) => namesAllowed(who.token.rights, kind, 'read');
      const by_role = isMember(who) && {
        projects: [...who.roles!.keys()],
        without_cluster: !mayAll(who, 'cluster', 'read'),
      };
      return pass({ readable: { node: names('node'), instance: names('instance'), ...by_role } });
    },
    run: ({ member, collector }: HealthDeps, { readable }, { pace }): Promise<Health> =>
      readHealth(member, collector, readable, pace),
  }),
};
