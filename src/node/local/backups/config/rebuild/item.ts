/**
 * What the parts of a rebuild share: the unit of work, and how saved objects are recognized in the new
 * cluster.
 */

import type { StateView } from '../../../../../config/api.ts';
import { identityOf } from '../../../../../config/backups/backup-owner.ts';
import { duplicatesOf } from '../../../../../config/backups/backups.ts';
import type { Command } from '../../../../../config/commands.ts';
import type { Instance, NodeGroup } from '../../../../../config/model.ts';
import { findInstance } from '../../../../../ops/opcodes/common/lookup.ts';
import type { ConfigDocument, SavedInstance } from '../document.ts';

export interface Context {
  /** Its secrets are sealed for the new cluster. */
  readonly saved: ConfigDocument;
  /** It shows the effect of every item that was yielded so far. */
  readonly state: StateView;
  /** The new cluster's name for the target that holds the document. */
  readonly target: string;
  readonly time: number;
}

/**
 * The commands are applied all or none. Without commands the object is present, unless a note says why it is
 * skipped.
 */
export interface Decision {
  readonly commands?: readonly Command[];
  readonly note?: string;
}

export type Item = readonly [kind: string, name: string, decision: Decision];

/** Null if nothing is in the way. */
export function existing(found: { readonly uuid: string } | undefined, uuid: string): Decision | null {
  if (found === undefined) return null;
  return found.uuid === uuid ? {} : { note: 'this cluster has another one with that name' };
}

export const lacks = (what: string): Decision => ({ note: `it needs ${what}, which was not restored` });

/** Whether the object with this name is the saved one. A namesake must not inherit what refers to that. */
export function isRestored(
  { saved, state }: Context,
  table: 'users' | 'realms' | 'projects' | 'security_groups',
  name: string,
): boolean {
  const found = state.get(table, name);
  return saved[table].some((each) => each.name === name && each.uuid === found?.uuid);
}

export function withoutStamps<T extends { serial_no: number; ctime: number; mtime: number }>(
  object: T,
): Omit<T, 'serial_no' | 'ctime' | 'mtime'> {
  const { serial_no: _serial, ctime: _created, mtime: _changed, ...rest } = object;
  return rest;
}

/** Node groups also match by name, because the new hosts had to join one. */
export function groupOf({ saved, state }: Context, uuid: string): NodeGroup | undefined {
  const name = saved.groups.find((group) => group.uuid === uuid)?.name;
  return state.get('groups', uuid) ?? state.list('groups').find((group) => group.name === name);
}

/** Targets match by location. The directory of a node matches only by its name and path together. */
export function targetOf({ saved, state, target }: Context, name: string): string | undefined {
  if (name === saved.target) return target;
  const old = saved.backup_targets.find((each) => each.name === name);
  if (old === undefined) return undefined;
  if (state.get('backup_targets', name)?.location === old.location) return name;
  return duplicatesOf({ ...old, name: '' }, state.list('backup_targets'))[0];
}

/** The instance, if it was restored under its name and into its project. */
export function instanceOf(
  context: Context,
  { name, identity, project }: SavedInstance,
): Instance | undefined {
  const found = findInstance(context.state, name);
  if (found === undefined || identityOf(found) !== identity || (found.project ?? null) !== project)
    return undefined;
  return project === null || isRestored(context, 'projects', project) ? found : undefined;
}
