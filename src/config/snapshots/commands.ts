/** The commands on snapshots, and the rules for a downgrade. */

import { levelHas } from '../levels.ts';
import type { Draft } from '../store/draft.ts';
import { snapshot_commands } from './apply-snapshot.ts';

export const commands = snapshot_commands;

export function forgetAbove(draft: Draft, level: number): void {
  if (levelHas(level, 'the order of snapshots')) return;
  for (const { log_index, ...snapshot } of [...draft.values('snapshots')])
    if (log_index !== undefined) draft.put('snapshots', snapshot.uuid, snapshot);
  if (levelHas(level, 'a snapshot that is known to be of one instant')) return;
  for (const { one_instant, ...snapshot } of [...draft.values('snapshots')])
    if (one_instant) draft.put('snapshots', snapshot.uuid, snapshot);
}
