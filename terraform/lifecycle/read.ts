/**
 * Refreshes and imports objects. An object counts as deleted only if its own cluster reports it missing, to a
 * token that would be allowed to see it.
 */

import { mayAll, ownProject, type Session } from '../cluster/session.ts';
import { complete } from '../model/attributes.ts';
import { refreshValues } from '../model/compare.ts';
import type { Content } from '../resources/image-catalog.ts';
import type { Named, Resource } from '../resources/resource.ts';

/** What identifies an image across its builds (see image-lineage.ts). */
export interface Lineage {
  /** The names and UUIDs that mean this image. */
  readonly aliases: readonly string[];
  /** The build that the catalog had when the image was last seen there. */
  readonly content?: Content;
}

/** The provider's private data, which Terraform stores next to the attributes. */
export interface Memo {
  readonly cluster_name?: string;
  /** What the cluster reported when the state was written. */
  readonly reported?: Named;
  /** The object was imported, and no apply has changed it since. */
  readonly imported?: true;
  /**
   * The object was imported at some time, so it keeps the settings that the configuration does not mention.
   */
  readonly adopted?: true;
  /** The paths of the settings that the configuration set at the last apply (see unnamed.ts). */
  readonly named?: readonly string[];
  /** Why the object is left alone. Its state then follows the configuration, and not the cluster. */
  readonly inactive?: string;
  /** The state before the changes that were only recorded while the object was inactive. */
  readonly applied?: Named;
  /** The image from which an instance was created. */
  readonly image?: Lineage;
  /** The UUIDs and names of an instance's devices. The next `read` gets them with the state. */
  readonly slots?: unknown;
}

export interface Stored {
  readonly state: Named;
  readonly memo: Memo;
}

export function memoOf({ caller }: Session, { attributes }: Resource, found: Named): Memo {
  return {
    cluster_name: caller.cluster_name,
    reported: complete(attributes, found) as Named,
    slots: found['slots'],
  };
}

function confirmDeleted(session: Session, { filtered_by }: Resource, { state, memo }: Stored): null {
  const { cluster_name, name } = session.caller;
  const advice = 'If it was deleted, remove it from the state with the command "state rm"';
  if ((memo.cluster_name ?? cluster_name) !== cluster_name)
    throw new Error(
      `${state.name} is in the cluster ${memo.cluster_name}, but the endpoints belong to ${cluster_name}. ${advice}`,
    );
  const project = ownProject(session);
  // Treating the object as deleted is safe even if it only left the project. Its name is then still taken, so
  // no duplicate can be created.
  if (project && (memo.reported ?? state)['project'] === project) return null;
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

/**
 * Reads the object's current state, or resolves to null if it was deleted. The state also has the additional
 * values that `read` returned.
 */
export async function refresh(session: Session, resource: Resource, stored: Stored): Promise<Stored | null> {
  const found = await resource.read(session, { field: resource.id_field, value: stored.state.id }, false, {
    ...stored.state,
    slots: stored.memo.slots,
  });
  const { inactive: was_inactive, applied, ...kept } = stored.memo;
  // Keep a removed standby in the state. The next transfer brings it back, and a new instance in its place
  // would run at both sites.
  if (found === null) return was_inactive ? stored : confirmDeleted(session, resource, stored);
  session.managed.add(`${resource.type}/${found.name}`);
  const inactive = resource.whyInactive?.(found);
  if (inactive) return { state: stored.state, memo: { ...stored.memo, inactive } };
  const memo = { ...kept, ...memoOf(session, resource, found) };
  const state = { ...(applied ?? stored.state), deletion_protection: stored.state['deletion_protection'] };
  const values = refreshValues(resource.attributes, state, kept.reported ?? {}, memo.reported!);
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
