/** Creates the reserve of the data directory, and refills it when space has returned. */
import { fillReserve, useReserveOf } from '../../../drivers/process/data-reserve.ts';
import { runCommand } from '../../../drivers/process/run-command.ts';
import type { Env } from '../../../runtime/env.ts';

const every_ms = 60_000;

/** With `--posix`, a file system that cannot allocate space has it written instead. */
export const allocate = (path: string, bytes: number): Promise<unknown> =>
  runCommand(['fallocate', '--posix', '--length', String(bytes), path], { timeout_ms: every_ms });

/** It runs in the background until the process ends. */
export function keepReserve(env: Pick<Env, 'after' | 'log'>, data_dir: string): void {
  useReserveOf(data_dir);
  let reported = '';
  async function refill(): Promise<void> {
    const error = await fillReserve(allocate).then(
      () => '',
      ({ message }: Error) => message,
    );
    if (error !== '' && error !== reported)
      env.log('warn', 'cannot set space aside for a full disk', { error });
    reported = error;
    env.after(every_ms, () => void refill());
  }
  void refill();
}
