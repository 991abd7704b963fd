/**
 * Selects the instances that a command for the replication between two clusters (sites) applies to. They are
 * selected by name, by tag, or by their role here, such as `primary` (the original) or `standby` (its stopped
 * copy).
 */

import type { StateView } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import { enrolled } from '../../../config/sites/coverage.ts';
import { isRemoved } from '../../../config/sites/life.ts';
import type { SiteReplica } from '../../../config/sites/replica.ts';
import { replicaName } from '../../../config/sites/standby-name.ts';
import { site_tables } from '../../../config/sites/tables.ts';
import { lockedInstances } from '../../engine/guest-effects.ts';
import { listOf, name, optional, shorten } from '../../params.ts';
import { OpError } from '../../types.ts';

const max_replicas = site_tables.site_replicas.limit!;

/** If both lists are empty, all suitable instances are chosen. */
export const choice_params = {
  instances: optional(listOf(name, max_replicas), []),
  tags: optional(listOf(name, 64), []),
};

export interface Choice {
  readonly site_name: string | null;
  readonly instances: readonly string[];
  readonly tags: readonly string[];
}

export interface Chosen {
  readonly uuid: string;
  readonly name: string;
}

export const wrongState = (message: string): OpError => new OpError('OpPrereqError', message, 'wrong_state');

const unknown = (message: string): OpError => new OpError('OpPrereqError', message, 'unknown_entity');

export { replicaName };

/** @throws OpError if a named instance has none of the roles here, or if nothing is chosen */
export function chooseReplicas(
  state: StateView,
  { site_name, instances, tags }: Choice,
  roles: readonly SiteReplica['role'][],
): readonly Chosen[] {
  if (site_name !== null && !state.get('sites', site_name))
    throw unknown(`there is no site ${shorten(site_name)}`);
  const where = site_name === null ? 'another site' : `site ${site_name}`;
  const all = state
    .list('site_replicas')
    .filter(({ site, role, absent }) => site === (site_name ?? site) && !(role === 'primary' && absent))
    .sort((a, b) => Number(isRemoved(a)) - Number(isRemoved(b)));
  const named = instances.map((ref) => {
    const found = all.find((one) => one.instance === ref || replicaName(state, one) === ref);
    if (found === undefined) throw unknown(`instance ${shorten(ref)} is not replicated to or from ${where}`);
    if (roles.includes(found.role)) return found;
    throw wrongState(`instance ${ref} is ${found.role} at this site, but it must be ${roles.join(' or ')}`);
  });
  const matches = ({ instance }: SiteReplica): boolean =>
    instances.length + tags.length === 0 ||
    tags.some((tag) => state.get('instances', instance)?.tags.includes(tag));
  // An instance that the other site has removed is selected only if it is named explicitly.
  const isSuitable = (one: SiteReplica): boolean =>
    roles.includes(one.role) && (one.role !== 'primary' || one.schedule !== null) && !isRemoved(one);
  const chosen = all.filter((one) => named.includes(one) || (isSuitable(one) && matches(one)));
  if (chosen.length === 0) {
    const which = tags.length > 0 ? ' with these tags' : '';
    const hint = all.some((one) => roles.includes(one.role) && isRemoved(one))
      ? '; an instance that was removed there must be named'
      : '';
    throw wrongState(
      `this site has no ${roles.join(' or ')} instance${which} that is replicated to or from ${where}${hint}`,
    );
  }
  return chosen
    .map((one) => ({ uuid: one.instance, name: replicaName(state, one) }))
    .sort((a, b) => a.name.localeCompare(b.name));
}

/**
 * Returns how many jobs may send instances to another site at a time. The limit leaves most job slots to
 * other work.
 */
export function transferSlots(state: StateView): number {
  const job_slots = state.get('cluster', cluster_key)?.max_running_jobs ?? 20;
  return Math.max(1, Math.floor(job_slots / 5));
}

/**
 * Returns the UUIDs of the instances whose replication records do not match the replication rules. An
 * instance that a job has locked gets no new record yet, because it may be unfinished or a temporary copy.
 */
export function toEnroll(state: StateView): readonly string[] {
  const rules = state.list('replication_rules');
  const locked = new Set(state.find('jobs', 'open').flatMap(lockedInstances));
  const changed = state
    .list('site_replicas')
    .filter((replica) => enrolled(rules, state.get('instances', replica.instance), replica) !== replica);
  const added = state
    .list('instances')
    .filter(
      (one) =>
        !state.get('site_replicas', one.uuid) && !locked.has(one.name) && enrolled(rules, one, undefined),
    )
    .slice(0, max_replicas - state.count('site_replicas'));
  return [...changed.map(({ instance }) => instance), ...added.map(({ uuid }) => uuid)];
}

export function namesOf(chosen: readonly Pick<Chosen, 'name'>[]): string {
  const shown = chosen.slice(0, 100).map((one) => one.name);
  return `${shown.join(', ')}${chosen.length > shown.length ? ` and ${chosen.length - shown.length} more` : ''}`;
}
