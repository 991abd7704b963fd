/**
 * Restricts the list of backups to what a user may see as a member of projects (tenants). This file does no
 * I/O.
 */

import type { StateView } from '../../../config/api.ts';
import type { Instance, Project } from '../../../config/model.ts';
import type { BackupEntry } from '../../../drivers/backup-store/types.ts';

export interface ListingScope {
  showsTarget(name: string): boolean;
  showsInstance(instance: Instance): boolean;
  showsBackup(target: string, entry: BackupEntry): boolean;
}

/** @param names The names of the user's projects, or undefined to show everything. */
export function listingScope(state: StateView, names: readonly string[] | undefined): ListingScope {
  const projects = names?.flatMap((name) => state.get('projects', name) ?? []);
  const some = (holds: (project: Project) => boolean): boolean => projects?.some(holds) ?? true;
  return {
    showsTarget: (target) => some(({ backup_targets }) => backup_targets.includes(target)),
    showsInstance: ({ project }) => some(({ name }) => name === project),
    showsBackup: (target, { project }) =>
      some(({ uuid, backup_targets }) => uuid === project && backup_targets.includes(target)),
  };
}

/** Returns replacements for the fields that would reveal a target's location to a project member. */
export function hiddenLocation(has_failed: boolean): {
  location: string;
  node: null;
  warning: null;
  error: string | null;
} {
  const error = has_failed ? 'the target cannot be read; ask a cluster administrator' : null;
  return { location: '', node: null, warning: null, error };
}
