/**
 * The API method `site.status`, which reports on the replication with each paired cluster (site). It works
 * even if this cluster has no leader.
 */

import * as z from 'zod';
import { needs } from '../../../base/api/bearer.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import type { HealthDeps } from '../../../services/health/health-methods.ts';
import { siteStatuses } from './site-status.ts';
import type { SiteStatus } from './status-types.ts';
import { surveySites } from './survey.ts';

export const site_status_methods = {
  /**
   * With `cached`, the method does not wait for the other sites, but uses their last answers. The checks of
   * whether the stopped copies of instances could start are not repeated if they have passed within
   * `max_age_ms`.
   */
  'site.status': clusterMethod({
    params: z.object({ cached: z.boolean().default(false), max_age_ms: z.int().min(0).default(0) }),
    access: needs(['cluster', 'node', 'instance'], 'read', 'the status of sites'),
    async run({ member, collector }: HealthDeps, { cached, max_age_ms }): Promise<readonly SiteStatus[]> {
      const surveys = cached ? collector.sites() : await surveySites(member, max_age_ms);
      return siteStatuses(member.state, surveys, member.env.wall_s());
    },
  }),
};
