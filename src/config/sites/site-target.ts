/**
 * Ensures that the backup target that stores the backups received from another cluster (a site) holds nothing
 * else. Those backups are called recovery points.
 */

import { usesEncoding } from '../backups/backups.ts';
import { runOfName } from '../burnin/names.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import type { TableName, Tables } from '../tables.ts';
import type { Site } from './site.ts';

interface Lists {
  list<T extends TableName>(table: T): readonly Tables[T][];
}

/**
 * Returns an error message if the backup target is reserved for a site or for a cluster test (burn-in), and
 * otherwise null.
 */
export function whyReserved(sites: Iterable<Site>, target: string): string | null {
  if (runOfName(target) !== null) return `backup target ${target} is reserved for a burn-in`;
  const site = [...sites].find((each) => each.target === target);
  return site ? `backup target ${target} is reserved for the recovery points from site ${site.name}` : null;
}

export function refuseReserved(draft: Draft, target: string): void {
  const why = whyReserved(draft.values('sites'), target);
  if (why !== null) refuse('in-use', why);
}

/** Returns the reason why the site cannot use this backup target, or null if it can. */
export function whyUnfitTarget(state: Lists, site: string, name: string): string | null {
  const target = state.list('backup_targets').find((each) => each.name === name);
  if (target === undefined) return `there is no backup target ${shown(name)}`;
  if (target.kind === 's3' || usesEncoding(target))
    return `backup target ${name} cannot store recovery points: expected a directory without encryption or compression`;
  const is_used =
    [...state.list('backup_schedules'), ...state.list('backup_status')].some(
      (each) => each.target === name,
    ) || state.list('projects').some(({ backup_targets }) => backup_targets.includes(name));
  if (is_used) return `backup target ${name} is used for backups, and a site needs a target of its own`;
  return whyReserved(
    state.list('sites').filter((each) => each.name !== site),
    name,
  );
}
