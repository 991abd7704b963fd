/**
 * Collects the commands on disks. Also defines which disks prevent lowering the feature level, and which data
 * is dropped when the level is lowered.
 */

import { former_disk_commands } from '../copies/former-disks.ts';
import { setsFastPath } from '../disk-templates.ts';
import { levelHas } from '../levels.ts';
import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { aside_commands } from './apply-aside.ts';
import { detached_commands } from './apply-detached.ts';
import { disk_commands } from './apply-disk.ts';
import { disks_commands } from './apply-disks.ts';
import { generation_commands } from './apply-generations.ts';
import { mirror_commands } from './apply-mirror.ts';
import { move_commands } from './apply-move.ts';
import { new_disks_commands } from './apply-new-disks.ts';
import { overwrite_commands } from './apply-overwrite.ts';
import { switch_commands } from './apply-switch.ts';
import { comparison_commands } from './comparisons.ts';
import { setsLimits } from './disk-limits.ts';
import { removal_commands } from './pending-removals.ts';
import { isSwitched, switch_level } from './switched.ts';

export const commands = mergeUnique([
  aside_commands,
  comparison_commands,
  detached_commands,
  disk_commands,
  disks_commands,
  former_disk_commands,
  generation_commands,
  mirror_commands,
  move_commands,
  new_disks_commands,
  overwrite_commands,
  removal_commands,
  switch_commands,
]);

const fast_path_obstacle: Obstacle = [5, 'the disk parameter fast-path; set it to default first'];

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  for (const { diskparams } of [draft.cluster(), ...draft.values('groups')]) {
    if (level < 3 && setsLimits(diskparams)) yield [5, 'I/O limits in disk parameters; change them first'];
    if (level < 6 && setsFastPath(diskparams['mirror'])) yield fast_path_obstacle;
  }
  for (const disk of draft.values('disks')) {
    if (level < 6 && disk.mirror && setsFastPath(disk.params)) yield fast_path_obstacle;
    if (level < 4 && disk.mirror?.kept) yield [1, 'kept replicas; wait until their successors are in sync'];
    if (level < 6 && disk.mirror?.outdated)
      yield [1, 'outdated replicas; repair them first (skein alert list)'];
    const owner = disk.mirror?.own_failed && draft.get('instances', disk.instance)?.owner;
    if (level < switch_level && owner && isSwitched(disk.mirror, owner.node))
      yield [1, 'instances that use only their secondary replicas; migrate them or fail them over first'];
    if (level < 2 && 'detached' in disk) yield [19, 'detached disks; remove them first'];
    if (level < 3 && 'params' in disk) yield [25, 'disks with their own parameters; remove them first'];
    if (level < 3 && 'role' in disk) yield [26, 'state disks for UEFI variables or a TPM; remove them first'];
  }
}

export function forgetAbove(draft: Draft, level: number): void {
  if (levelHas(level, 'syncing a stopped instance')) return;
  for (const disk of [...draft.values('disks')]) {
    if (disk.mirror?.activated === undefined) continue;
    const { activated: _unknown, ...mirror } = disk.mirror;
    draft.put('disks', disk.uuid, { ...disk, mirror });
  }
}
