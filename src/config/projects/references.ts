/**
 * Removes deleted networks, node groups and backup targets from the lists of what projects may use, so that a
 * later object with the same name is not allowed by accident.
 */

import { touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { changed, type Transition } from './changes.ts';

export function dropRemovedReferences(change: Transition, time: number): void {
  const { after } = change;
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
