/** Refreshes and imports. An object counts as deleted only if its own cluster says so to a token that could see it. */

import { mayAll, ownProject, type Session } from '../cluster/session.ts';
import { complete } from '../model/attributes.ts';
import { refreshValues } from '../model/compare.ts';
import type { Named, Resource } from '../resources/resource.ts';

/** What Terraform stores for the provider beside the attributes. */
export interface Memo {
  readonly cluster_name?: string;
  /** What the cluster reported when the state was written. */
  readonly reported?: Named;
  /** The object was imported, and no apply has changed it since. */
  readonly imported?: true;
}

export interface Stored {
  readonly state: Named;
  readonly memo: Memo;
}

export function memoOf({ caller }: Session, { attributes }: Resource, found: Named): Memo {
  return { cluster_name: caller.cluster_name, reported: complete(attributes, found) as Named };
}

function confirmDeleted(session: Session, { filtered_by }: Resource, { state, memo }: Stored): null {
  const { cluster_name, name } = session.caller;
  const advice = 'If it was deleted, remove it from the state with the command "state rm"';
  if ((memo.cluster_name ?? cluster_name) !== cluster_name)
    throw new Error(
      `${state.name} is in the cluster ${memo.cluster_name}, but the endpoints belong to ${cluster_name}. ${advice}`,
    );
  const project = ownProject(session);
  // If it was only moved out of the project, its name is still taken, so no second one can be created.
  if (project && state['project'] === project) return null;
  if (project)
    throw new Error(
      `${state.name} was not found, but the token ${name} sees only the project ${project}. ${advice}`,
    );
  if (filtered_by && !mayAll(session, filtered_by, 'read'))
    throw new Error(
      `${state.name} was not found, but it may be hidden: the token ${name} lacks ${filtered_by}:read for all names. ${advice}`,
    );
  return null;
}

/** Resolves with null if the object was deleted. The state also has the further values that `read` returned. */
export async function refresh(session: Session, resource: Resource, stored: Stored): Promise<Stored | null> {
  const found = await resource.read(session, { field: resource.id_field, value: stored.state.id });
  if (found === null) return confirmDeleted(session, resource, stored);
  session.managed.add(`${resource.type}/${found.name}`);
  const memo = { ...stored.memo, ...memoOf(session, resource, found) };
  const values = refreshValues(resource.attributes, stored.state, stored.memo.reported ?? {}, memo.reported!);
  return { state: { ...found, ...values }, memo };
}

/** @param value a full name or a UUID */
export async function lookUp(
  session: Session,
  resource: Resource,
  value: string,
  with_status = false,
): Promise<Named> {
  for (const field of new Set(['name', resource.id_field] as const)) {
    const found = await resource.read(session, { field, value }, with_status);
    if (found) return found;
  }
  throw new Error(`there is no ${resource.type} named ${value}, or the token may not read it`);
}
