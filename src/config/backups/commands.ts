/** The commands on backups. */

import { levelHas } from '../levels.ts';
import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { backup_commands } from './apply-backup.ts';
import { backup_schedule_commands } from './apply-backup-schedule.ts';
import { hasBucketInHost, usesEncoding } from './backups.ts';
import { config_backup_commands } from './config-backup.ts';

export const commands = mergeUnique([backup_schedule_commands, backup_commands, config_backup_commands]);

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  for (const { name, format } of draft.values('backup_targets'))
    if (format === 2 && !levelHas(level, 'backup format 2'))
      yield [
        16,
        `backup targets with format 2, whose backups earlier releases cannot restore; run skein backup target modify ${name} --format 1, and make new backups`,
      ];
  if (level >= 4) return;
  if ([...draft.values('backup_targets')].some(usesEncoding))
    yield [16, 'backup targets with encryption or compression; remove them first'];
  for (const { location } of draft.values('backup_targets'))
    if (hasBucketInHost(location))
      yield [16, 'backup targets with the bucket in the host name; remove them first'];
}
