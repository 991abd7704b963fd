/**
 * The commands that add, pair, change and remove sites, which are other clusters that this one replicates
 * with.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import { configuredPools } from '../storage/pools.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import type { SiteReplica } from './replica.ts';
import { isPaired, max_addresses, type Site, siteName, siteSettings } from './site.ts';
import { whyUnfitTarget } from './site-target.ts';

export const default_site_settings: Omit<z.infer<typeof siteSettings>, 'target'> = {
  addresses: [],
  disk_template: null,
  networks: {},
  bandwidth_mbit: 0,
  start_wait_s: 60,
  min_keep_s: 0,
  paused: false,
};

const sealedKey = z.string().max(limits.sealed_chars);

const needSite = (draft: Draft, name: string): Site =>
  draft.get('sites', name) ?? refuse('not-found', `there is no site ${shown(name)}`);

const replicasOf = (draft: Draft, name: string): readonly SiteReplica[] =>
  [...draft.values('site_replicas')].filter(({ site }) => site === name);

function checkTarget(draft: Draft, site: string, target: string): void {
  const why = whyUnfitTarget({ list: (table) => [...draft.values(table)] }, site, target);
  if (why !== null) refuse('invalid', why);
}

function checkExpiry(draft: Draft, { keep_removed_s }: Pick<Site, 'keep_removed_s'>): void {
  if (keep_removed_s !== undefined)
    checkLevel('an expiry for the points of removed instances', draft.cluster().feature_level);
}

function checkPools(draft: Draft, { pools }: Pick<Site, 'pools'>, old?: Site): void {
  if (pools === undefined) return;
  checkLevel('a mapping of storage pools', draft.cluster().feature_level);
  const known = configuredPools(draft.cluster()).map(({ name }) => name);
  for (const [theirs, ours] of Object.entries(pools))
    if (ours !== old?.pools?.[theirs] && !known.includes(ours))
      refuse('not-found', `there is no storage pool ${shown(ours)}`);
}

/**
 * Forgets a site's recovery points (the backups that it has sent here) when the site gets another backup
 * target. Their files stay in the old target as ordinary backups.
 */
function leaveTarget(draft: Draft, site: string): void {
  for (const replica of replicasOf(draft, site)) {
    if (replica.incoming?.complete)
      refuse(
        'in-use',
        `a recovery point of ${replica.folder} is being applied; try again when its job has ended`,
      );
    const has_instance = draft.get('instances', replica.instance) !== undefined;
    if (replica.role === 'standby' && has_instance && replica.applied === null && replica.points.length > 0)
      refuse(
        'in-use',
        `the disks of standby instance ${replica.folder} are incomplete without the present target; wait for its job, or remove the instance`,
      );
    // Keep the point that was written to the disks of the standby (the local copy of the instance). The
    // standby can then still take over before the next point arrives.
    const points = replica.points.filter(({ id }) => id === replica.applied);
    draft.put('site_replicas', replica.instance, { ...replica, points, incoming: null });
  }
}

export const site_commands = {
  /**
   * Adds a site. If an unpaired site of that name exists, it is replaced, which revokes its pairing token.
   */
  'site-add': command({
    level: 4,
    fields: { name: siteName, key: sealedKey, settings: siteSettings, token_expires: z.nullable(is.time) },
    apply(draft, { name, key, settings, token_expires, time }): void {
      const old = draft.get('sites', name);
      if (old?.cluster_uuid) refuse('exists', `site ${name} already exists`);
      if (old === undefined) draft.checkLimit('sites');
      checkTarget(draft, name, settings.target);
      checkExpiry(draft, settings);
      checkPools(draft, settings);
      const token = token_expires !== null && { token_expires };
      draft.put('sites', name, { ...settings, ...token, name, key, cluster_uuid: null, ctime: time });
    },
  }),
  /**
   * Replaces the key of a paired site with that of a new pairing token. The replicated instances stay, and
   * only the same cluster can use the token.
   */
  'site-reset-key': command({
    level: 4,
    fields: { name: is.name, key: sealedKey, token_expires: is.time },
    apply(draft, { name, key, token_expires }): void {
      draft.put('sites', name, { ...needSite(draft, name), key, token_expires });
    },
  }),
  /**
   * Completes the pairing, and replaces the token's key with the permanent one. The given addresses are only
   * used if the administrator has configured none.
   */
  'site-pair': command({
    level: 4,
    fields: {
      name: siteName,
      old_key: sealedKey,
      key: sealedKey,
      cluster_uuid: is.id,
      addresses: siteSettings.shape.addresses,
    },
    apply(draft, { name, old_key, key, cluster_uuid, addresses, time }): void {
      const before = needSite(draft, name);
      const { token_expires = time, ...site } = before;
      if (isPaired(before) || site.key !== old_key) refuse('stale', 'the token has been used or replaced');
      if (time > token_expires) refuse('denied', 'the token has expired');
      if (cluster_uuid === draft.cluster().uuid) refuse('invalid', 'a cluster cannot be paired with itself');
      if (cluster_uuid !== (site.cluster_uuid ?? cluster_uuid))
        refuse('denied', 'the token is for another cluster');
      for (const other of draft.values('sites'))
        if (other.name !== name && other.cluster_uuid === cluster_uuid)
          refuse('exists', `these clusters are already paired, as site ${other.name}`);
      draft.put('sites', name, {
        ...site,
        key,
        cluster_uuid,
        ...(site.addresses.length === 0 && { addresses }),
      });
    },
  }),
  'site-set': command({
    level: 4,
    fields: { name: is.name, changes: siteSettings.partial() },
    apply(draft, { name, changes }): void {
      const old = needSite(draft, name);
      const given = Object.entries(changes).filter(([, value]) => value !== undefined);
      const site: Site = { ...old, ...Object.fromEntries(given) };
      checkExpiry(draft, site);
      checkPools(draft, site, old);
      if (site.target !== old.target) {
        checkTarget(draft, name, site.target);
        leaveTarget(draft, name);
      }
      draft.put('sites', name, site);
    },
  }),
  /**
   * Records the addresses that the other site reports for its nodes. The configured addresses are only
   * updated if some of them came from that site's previous report. A list that the administrator has set
   * instead, for NAT or a tunnel, is therefore kept.
   */
  'site-announce': command({
    level: 5,
    fields: { name: is.name, announced: siteSettings.shape.addresses.min(1) },
    apply(draft, { name, announced }): void {
      const site = needSite(draft, name);
      const before = site.announced ?? [];
      const staying = site.addresses.filter(
        (address) => announced.includes(address) || !before.includes(address),
      );
      const follows = site.addresses.some((address) => before.includes(address));
      const added = follows ? announced.filter((address) => !before.includes(address)) : [];
      const addresses = [...new Set([...staying, ...added])].slice(0, max_addresses);
      draft.put('sites', name, {
        ...site,
        announced,
        addresses: follows && addresses.length === 0 ? announced : addresses,
      });
    },
  }),
  /**
   * Removes a site and its replication rules. Its backup target stays, and the recovery points in it become
   * ordinary backups.
   */
  'site-remove': command({
    level: 4,
    fields: { name: is.name },
    apply(draft, { name }): void {
      needSite(draft, name);
      for (const { instance, role, incoming, folder } of replicasOf(draft, name)) {
        const found = draft.get('instances', instance);
        if (role !== 'primary' && (found || incoming?.complete))
          refuse(
            'in-use',
            `site ${name} still has the ${role} instance ${found?.name ?? folder} here; promote or remove it first`,
          );
        draft.delete('site_replicas', instance);
      }
      for (const rule of [...draft.values('replication_rules')])
        if (rule.site === name) draft.delete('replication_rules', rule.name);
      draft.delete('sites', name);
    },
  }),
};
