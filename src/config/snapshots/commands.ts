/**
 * Exports the commands on snapshots. Also defines which snapshots prevent lowering the feature level, and
 * which data is dropped when the level is lowered.
 */

import { levelHas } from '../levels.ts';
import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { snapshot_commands } from './apply-snapshot.ts';

export const commands = snapshot_commands;

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  if (levelHas(level, 'a snapshot of a removed disk')) return;
  for (const { name, status, instance, volumes } of draft.values('snapshots')) {
    const owner = draft.get('instances', instance);
    if (owner && status !== 'removing' && volumes.some(({ disk }) => !owner.disks.includes(disk)))
      yield [
        23,
        `snapshots of removed disks; remove them first: skein snapshot remove ${owner.name} ${name}`,
      ];
  }
}

export function forgetAbove(draft: Draft, level: number): void {
  if (levelHas(level, 'the mark of a doubtful copy')) return;
  for (const { doubt, ...snapshot } of [...draft.values('snapshots')])
    if (doubt) draft.put('snapshots', snapshot.uuid, snapshot);
  if (levelHas(level, 'the order of snapshots')) return;
  for (const { log_index, ...snapshot } of [...draft.values('snapshots')])
    if (log_index !== undefined) draft.put('snapshots', snapshot.uuid, snapshot);
  if (levelHas(level, 'a snapshot that is known to be of one instant')) return;
  for (const { one_instant, ...snapshot } of [...draft.values('snapshots')])
    if (one_instant) draft.put('snapshots', snapshot.uuid, snapshot);
}
