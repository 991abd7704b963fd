/**
 * Types and helpers shared by all parts of a configuration restore: the unit of work (`Item`), and the
 * functions that recognize saved objects in the new cluster.
 */

import type { StateView } from '../../../../../config/api.ts';
import { identityOf } from '../../../../../config/backups/backup-owner.ts';
import { duplicatesOf } from '../../../../../config/backups/backups.ts';
import type { Command } from '../../../../../config/commands.ts';
import type { Instance, NodeGroup } from '../../../../../config/model.ts';
import { findInstance } from '../../../../../ops/opcodes/common/lookup.ts';
import type { ConfigDocument, SavedInstance } from '../document.ts';

export interface Context {
  /** The saved configuration, with its secrets already sealed (encrypted) for the new cluster. */
  readonly saved: ConfigDocument;
  /** The state of the new cluster, including the effect of every item that was yielded so far. */
  readonly state: StateView;
  /** The new cluster's name for the target that holds the document. */
  readonly target: string;
  readonly time: number;
}

/**
 * What to do about one saved object. The commands are applied atomically. If there are no commands, the
 * object is either already present (no note) or skipped (the note says why).
 */
export interface Decision {
  readonly commands?: readonly Command[];
  readonly note?: string;
}

export type Item = readonly [kind: string, name: string, decision: Decision];

/** Returns the decision for a saved object whose name is already in use, or null if the name is free. */
export function existing(found: { readonly uuid: string } | undefined, uuid: string): Decision | null {
  if (found === undefined) return null;
  return found.uuid === uuid ? {} : { note: 'this cluster has another one with that name' };
}

export const lacks = (what: string): Decision => ({ note: `it needs ${what}, which was not restored` });

/**
 * Returns whether the object with this name has the UUID of the saved object. A different object with the
 * same name must not inherit the references to the saved one.
 */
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

/**
 * Finds a saved node group in the new cluster by UUID, or else by name. A match by name is needed because the
 * new hosts had to join a group before the restore, and that group has a new UUID.
 */
export function groupOf({ saved, state }: Context, uuid: string): NodeGroup | undefined {
  const name = saved.groups.find((group) => group.uuid === uuid)?.name;
  return state.get('groups', uuid) ?? state.list('groups').find((group) => group.name === name);
}

/**
 * Returns the new cluster's name for a saved backup target. Targets are matched by location. A target that is
 * a directory on one node matches only if both the target's name and its path are the same.
 */
export function targetOf({ saved, state, target }: Context, name: string): string | undefined {
  if (name === saved.target) return target;
  const old = saved.backup_targets.find((each) => each.name === name);
  if (old === undefined) return undefined;
  if (state.get('backup_targets', name)?.location === old.location) return name;
  return duplicatesOf({ ...old, name: '' }, state.list('backup_targets'))[0];
}

/**
 * Returns the new cluster's instance that was restored from this saved instance, or undefined unless it has
 * the same name, identity and project.
 */
export function instanceOf(
  context: Context,
  { name, identity, project }: SavedInstance,
): Instance | undefined {
  const found = findInstance(context.state, name);
  if (found === undefined || identityOf(found) !== identity || (found.project ?? null) !== project)
    return undefined;
  return project === null || isRestored(context, 'projects', project) ? found : undefined;
}
