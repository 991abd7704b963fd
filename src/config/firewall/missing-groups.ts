/**
 * Adds a NIC's missing security groups (`missing_firewall`) to its parameter `firewall` as soon as they exist
 * and the NIC may use them. Until then they are not in `firewall`, so that another project's group of the
 * same name neither filters the NIC's traffic nor treats it as a member.
 */

import { levelHas } from '../levels.ts';
import type { Instance, Nic, Params, SecurityGroup } from '../model.ts';
import { changed, type Transition } from '../projects/changes.ts';
import { mayJoin } from '../projects/group-trust.ts';
import { type Draft, touched } from '../store/draft.ts';
import { max_nic_groups } from './filter-params.ts';
import { isBlocked, missingGroups, ownGroups } from './nic-filter.ts';

/**
 * The beginning of the warning about a NIC with missing groups, which is stored for an instance that is
 * replicated from another site. Every node searches for this text when it applies commands, so it must not
 * change.
 */
export const blockedText = (mac: string): string => `NIC ${mac} drops all traffic`;

export function withGroups(nicparams: Params, own: readonly string[], missing: readonly string[]): Params {
  const { firewall: _own, missing_firewall: _missing, ...rest } = nicparams;
  const spelled = (names: readonly string[]): string => [...new Set(names)].sort().join('+');
  return {
    ...rest,
    ...(own.length > 0 && { firewall: spelled(own) }),
    ...(missing.length > 0 && { missing_firewall: spelled(missing) }),
  };
}

/**
 * Moves the groups that the NIC can now use from `missing_firewall` to `firewall`. Returns the same object if
 * there are none.
 */
export function withFoundGroups<T extends Pick<Nic, 'nicparams'>>(
  groups: readonly SecurityGroup[],
  project: string | undefined,
  nic: T,
): T {
  const [own, missing] = [ownGroups(nic), missingGroups(nic)];
  const found = missing
    .filter((name) => mayJoin(groups, name, project))
    .slice(0, max_nic_groups - own.length);
  if (found.length === 0) return nic;
  const left = missing.filter((name) => !found.includes(name));
  return { ...nic, nicparams: withGroups(nic.nicparams, [...own, ...found], left) };
}

function attach(draft: Draft, instance: Instance, time: number): void {
  const groups = [...draft.values('security_groups')];
  const nics = instance.nics.map((nic) => withFoundGroups(groups, instance.project, nic));
  if (nics.some((nic, at) => nic !== instance.nics[at]))
    draft.put('instances', instance.uuid, touched({ ...instance, nics }, time));
}

function dropWarnings(draft: Draft, { uuid, nics }: Instance): void {
  const replica = draft.get('site_replicas', uuid);
  if (!replica?.warnings) return;
  const outdated = nics.filter((nic) => !isBlocked(nic)).map(({ mac }) => blockedText(mac));
  const warnings = replica.warnings.filter((text) => !outdated.some((start) => text.startsWith(start)));
  if (warnings.length < replica.warnings.length) draft.put('site_replicas', uuid, { ...replica, warnings });
}

/** Gives NICs the missing security groups that have become available. It runs after every command. */
export function attachMissingGroups(change: Transition, time: number): void {
  const { after } = change;
  const affected =
    [...changed(change, 'security_groups')].length > 0
      ? [...after.values('instances')]
      : [...changed(change, 'instances')].flatMap(([, is]) => is ?? []);
  if (
    affected.length === 0 ||
    !levelHas(after.cluster().feature_level, 'a NIC whose security group is missing')
  )
    return;
  for (const instance of affected) {
    if (instance.nics.some(isBlocked)) attach(after, instance, time);
    dropWarnings(after, after.instance(instance.uuid));
  }
}
