/**
 * Determines which instances the rules for replication to another cluster cover. The functions have no side
 * effects.
 */

import type { Instance } from '../model.ts';
import { newReplica, type SiteReplica } from './replica.ts';
import type { ReplicationRule } from './site.ts';
import { isRehearsalCopy } from './standby.ts';

export function ruleCovers({ tags }: ReplicationRule, instance: Instance): boolean {
  if (instance.disks.length === 0 || instance.forthcoming || isRehearsalCopy(instance)) return false;
  if (instance.burnin) return false;
  return tags.length === 0 || tags.some((tag) => instance.tags.includes(tag));
}

/**
 * Returns the replication record that an instance should have under these rules, or the same object if
 * nothing changes. An instance is replicated to only one other cluster. If several rules cover it, it gets
 * the shortest interval and the largest number of backups to keep.
 */
export function enrolled(
  rules: readonly ReplicationRule[],
  instance: Instance | undefined,
  replica: SiteReplica | undefined,
): SiteReplica | undefined {
  if (replica?.role === 'standby' || replica?.absent) return replica;
  if (instance === undefined) return undefined;
  if (replica?.role === 'diverged') return replica;
  const covering = rules
    .filter((rule) => ruleCovers(rule, instance))
    .sort((a, b) => Number(a.paused) - Number(b.paused) || a.every_s - b.every_s);
  const site = replica?.site ?? covering[0]?.site;
  const own = covering.filter((rule) => rule.site === site);
  const [first] = own;
  if (first === undefined) return replica?.rule ? { ...replica, rule: null, schedule: null } : replica;
  const { name, every_s } = first;
  const keep = Math.max(...own.map((rule) => rule.keep));
  if (replica?.rule === name && replica.schedule?.every_s === every_s && replica.schedule.keep === keep)
    return replica;
  const identity = { instance: instance.uuid, site: first.site, folder: instance.name };
  const base = replica ?? newReplica({ ...identity, role: 'primary', epoch: 1 });
  return { ...base, rule: name, schedule: { every_s, keep } };
}
