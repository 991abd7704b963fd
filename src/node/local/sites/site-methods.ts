/**
 * The API methods that pair, change and list sites, which are other clusters with which this one replicates
 * instances. They are not jobs, so no job record holds a secret pairing token.
 */

import * as z from 'zod';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { modifiesCluster, needs, ownsCluster } from '../../base/api/bearer.ts';
import { propose } from '../../base/api/member-calls.ts';
import { clusterMethod, no_params } from '../../base/api/method.ts';
import { readState } from '../../base/api/read-state.ts';
import type { Member } from '../../base/member-types.ts';
import type { SiteComparison } from './compare/compare-types.ts';
import { compareWith } from './compare/exchange-needs.ts';
import { ownSiteAddresses } from './link/addresses.ts';
import { joinSite } from './pairing/join.ts';
import {
  awaitPairing,
  checkNewSite,
  checkSettings,
  completeSettings,
  givenSettings,
  newSite,
} from './pairing/settings.ts';
import { formatToken, secretText } from './pairing/token.ts';
import { type SiteRow, siteRow } from './site-row.ts';

async function readSite(member: Member, name: string): Promise<SiteRow> {
  await readState(member, false);
  const site = member.state.get('sites', name);
  if (site) return siteRow(member.state, site);
  throw new ApiFailure('not-found', `there is no site ${JSON.stringify(name)}`, 'skein site list');
}

/**
 * Pairing clusters needs all rights and a credential that never expires (`ownsCluster`), because the data of
 * every disk can be sent to a paired site.
 */
export const site_methods = {
  'site.add': clusterMethod({
    params: newSite.extend({ expires_s: z.int().min(1).max(604_800).default(3_600) }),
    access: ownsCluster,
    help: 'skein site add --help',
    async run(member, wanted, { signal }): Promise<{ site: SiteRow; token: string; cluster_name: string }> {
      const { state, env } = member;
      const { name, expires_s, advertise } = wanted;
      await readState(member, false);
      // Require that the site exists. Otherwise a mistyped name would create a new site and leave the old key
      // valid.
      if (wanted.new_key) await readSite(member, name);
      checkNewSite(state, wanted);
      const settings = await completeSettings(member, wanted, signal);
      const secret = secretText(env.secret(32));
      const [key, time] = [await member.seal(secret), env.wall_s()];
      const commands = awaitPairing(state, { time, name, key, settings, token_expires: time + expires_s });
      await propose(member, { type: 'batch', time, commands });
      const { uuid: cluster_uuid, cluster_name } = clusterOf(state);
      const token = formatToken({ secret, cluster_uuid, addresses: advertise ?? ownSiteAddresses(state) });
      return { site: await readSite(member, name), token, cluster_name };
    },
  }),
  'site.join': clusterMethod({
    params: newSite.extend({ token: z.string().max(8_192) }),
    access: ownsCluster,
    help: 'skein site join --help',
    async run(member, { token, ...wanted }, { signal }): Promise<SiteRow> {
      await readState(member, false);
      await joinSite(member, wanted, token, signal);
      return readSite(member, wanted.name);
    },
  }),
  'site.set': clusterMethod({
    params: givenSettings.extend({ name: z.string() }),
    access: modifiesCluster,
    help: 'skein site modify --help',
    async run(member, { name, ...changes }): Promise<SiteRow> {
      await readSite(member, name);
      checkSettings(member.state, name, changes);
      await propose(member, { type: 'site-set', time: member.env.wall_s(), name, changes });
      return readSite(member, name);
    },
  }),
  'site.remove': clusterMethod({
    params: z.object({ name: z.string() }),
    access: modifiesCluster,
    async run(member, { name }): Promise<SiteRow> {
      const site = await readSite(member, name);
      await propose(member, { type: 'site-remove', time: member.env.wall_s(), name });
      return site;
    },
  }),
  'site.compare': clusterMethod({
    params: z.object({ name: z.string().optional() }),
    access: needs(['cluster', 'network', 'instance'], 'read', 'the comparison of sites'),
    async run(member, { name }, { signal }): Promise<readonly SiteComparison[]> {
      await (name === undefined ? readState(member, false) : readSite(member, name));
      const sites = member.state.list('sites').filter((site) => site.name === (name ?? site.name));
      return Promise.all(sites.map((site) => compareWith(member, site, signal)));
    },
  }),
  'site.list': clusterMethod({
    params: no_params,
    access: needs(['cluster'], 'read', 'sites'),
    async run(member): Promise<readonly SiteRow[]> {
      await readState(member, false);
      return member.state.list('sites').map((site) => siteRow(member.state, site));
    },
  }),
};
