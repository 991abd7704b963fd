/** The method `site.status`. It answers with or without a leader. */

import * as z from 'zod';
import { needs } from '../../access/bearer.ts';
import { clusterMethod } from '../../api/method.ts';
import type { HealthDeps } from '../../health/health-methods.ts';
import { siteStatuses } from './site-status.ts';
import type { SiteStatus } from './status-types.ts';
import { surveySites } from './survey.ts';

export const site_status_methods = {
  /** With `cached`, it does not wait for the other sites, but uses their last answers. */
  'site.status': clusterMethod({
    params: z.object({ cached: z.boolean().default(false) }),
    access: needs(['cluster', 'node', 'instance'], 'read', 'the status of sites'),
    async run({ member, collector }: HealthDeps, { cached }): Promise<readonly SiteStatus[]> {
      const surveys = cached ? collector.sites() : await surveySites(member);
      return siteStatuses(member.state, surveys, member.env.wall_s());
    },
  }),
};
