/** Keeps the state from claiming backups in the directory of a node that has left, or has lost its data. */

import type { Draft } from '../store/draft.ts';
import type { TableReader } from '../store/table-reader.ts';
import { type BackupStatus, type BackupTarget, backupStatusKey } from './backups.ts';

export const targetsOn = (state: Pick<TableReader, 'list'>, node: string): readonly BackupTarget[] =>
  state.list('backup_targets').filter((target) => target.node === node);

/** Whether the target is a directory of a node that is no longer in the cluster. */
export function isLostTarget(state: Pick<TableReader, 'get'>, name: string): boolean {
  const node = state.get('backup_targets', name)?.node ?? null;
  return node !== null && state.get('nodes', node) === undefined;
}

/** Below feature level 7, the removal of a node leaves the successes of its targets in the state. */
export function backupStatusOf(
  state: Pick<TableReader, 'get'>,
  instance: string,
  target: string,
): BackupStatus | undefined {
  const status = state.get('backup_status', backupStatusKey(instance, target));
  return status && isLostTarget(state, target) ? { ...status, success: null } : status;
}

export function forgetBackupsOn(draft: Draft, node: string): void {
  for (const { instance, target } of [...draft.values('backup_status')])
    if (draft.get('backup_targets', target)?.node === node)
      draft.delete('backup_status', backupStatusKey(instance, target));
}
