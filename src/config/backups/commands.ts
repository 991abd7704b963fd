/** The commands on backups. */

import { mergeUnique } from '../store/merge-unique.ts';
import { backup_commands } from './apply-backup.ts';
import { backup_schedule_commands } from './apply-backup-schedule.ts';

export const commands = mergeUnique([backup_schedule_commands, backup_commands]);
