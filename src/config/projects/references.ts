/**
 * Removes deleted networks, node groups, storage pools and backup targets from the lists of what projects may
 * use, so that a later object with the same name is not allowed by accident.
 */

import type { Cluster } from '../model.ts';
import { configuredPools } from '../storage/pools.ts';
import { sameData } from '../store/canonical.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { changed, type Transition } from './changes.ts';
import { poolUsage } from './pool-usage.ts';

/**
 * A grant ends with its pool. A project that already has disks in a
 * new pool is granted that pool, so that those disks can still grow.
 */
function updatePoolGrants(draft: Draft, was: Cluster, time: number): void {
  const [former, present] = [configuredPools(was), configuredPools(draft.cluster())];
  if (sameData(former, present)) return;
  const added = present.filter(
    ({ name, origin }) => origin === 'named' && !former.some((pool) => pool.name === name),
  );
  for (const { pools: granted = {}, ...project } of [...draft.values('projects')]) {
    const in_use = added.filter(({ name }) => poolUsage(draft, project.name).has(name));
    const pools: Record<string, number | null> = Object.fromEntries(in_use.map(({ name }) => [name, null]));
    for (const [name, limit] of Object.entries(granted))
      if (present.some((pool) => pool.name === name)) pools[name] = limit;
    if (!sameData(pools, granted))
      draft.put(
        'projects',
        project.name,
        touched({ ...project, ...(Object.keys(pools).length > 0 && { pools }) }, time),
      );
  }
}

export function dropRemovedReferences(change: Transition, time: number): void {
  const { after } = change;
  for (const [was] of changed(change, 'cluster')) if (was) updatePoolGrants(after, was, time);
  for (const table of ['networks', 'groups', 'backup_targets'] as const) {
    const removed = [...changed(change, table)].find(([, is]) => is === undefined)?.[0];
    if (removed === undefined) continue;
    for (const project of [...after.values('projects')]) {
      const left = project[table]?.filter((key) => after.get(table, key) !== undefined);
      if (left?.length === project[table]?.length) continue;
      // The last node group cannot be removed from the list, because to users an empty list means that every
      // node group is allowed.
      if (table === 'groups' && left?.length === 0)
        refuse(
          'in-use',
          `node group ${removed.name} is the only one that project ${project.name} may use; change that first: skein project modify --groups GROUPS ${project.name}`,
        );
      after.put('projects', project.name, touched({ ...project, [table]: left }, time));
    }
  }
}
