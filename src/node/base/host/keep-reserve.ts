/**
 * Maintains the reserve: space that is set aside in the data directory for when its disk is full. The reserve
 * is refilled when there is free space again.
 */
import { fillReserve, useReserveOf } from '../../../drivers/process/data-reserve.ts';
import { runCommand } from '../../../drivers/process/run-command.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';

const every_ms = 60_000;

/** With `--posix`, the space is written if the file system cannot preallocate it. */
export const allocate = (path: string, bytes: number): Promise<unknown> =>
  runCommand(['fallocate', '--posix', '--length', String(bytes), path], { timeout_ms: every_ms });

/** Refills the reserve periodically, in the background, until the process ends. */
export function keepReserve(env: Pick<Env, 'after' | 'log'>, data_dir: string): void {
  useReserveOf(data_dir);
  startTask(env, 'disk-reserve', {
    every_ms,
    on_failure: ['warn', 'cannot set space aside for a full disk'],
    no_problem: 'A full disk has its own problem, and some file systems cannot hold a reserve.',
    run: async () => void (await fillReserve(allocate)),
  }).wake();
}
