/**
 * Limits how many security groups and images projects (tenants) can have, so that they cannot fill the tables
 * that the whole cluster shares. The limits are checked by jobs and not by the state machine, so that a
 * configuration with more objects can still be restored. Concurrent jobs can therefore each exceed a limit by
 * one.
 */

import type { StateView } from '../../../config/api.ts';
import { OpError } from '../../types.ts';

const max_of_project = 100;
/** The rest of each table is kept for the administrators of the cluster. */
const max_of_all_projects = 800;

/** @throws OpError if the project may not have another object in this table. */
export function needCatalogRoom(
  state: StateView,
  table: 'security_groups' | 'images',
  project: string | null | undefined,
): void {
  if (!project) return;
  const owners = state.list(table).flatMap((object) => object.project ?? []);
  const full = (who: string, limit: number): OpError =>
    new OpError(
      'OpPrereqError',
      `${who} can have at most ${limit} ${table.replace('_', ' ')}; remove some first`,
      'wrong_state',
    );
  if (owners.filter((owner) => owner === project).length >= max_of_project)
    throw full(`project ${project}`, max_of_project);
  if (owners.length >= max_of_all_projects) throw full('all projects together', max_of_all_projects);
}
