/** Stops a backup before it fills its file system, which may also hold guests' disks and the Raft log. */
import { setTimeout as sleep } from 'node:timers/promises';
import { bytes_per_mib } from '../../text/quantities.ts';
import { reserveOf } from '../storage/reserve-size.ts';
import { DriverError } from '../types.ts';
import type { TransferTask } from './types.ts';

const poll_ms = 100;

async function shortage(space: NonNullable<TransferTask['space']>): Promise<DriverError | null> {
  // A target that does not answer fails the transfer itself, and nodes of early releases lack this call.
  const { free_bytes, total_bytes } = await space().catch(() => ({ free_bytes: 0, total_bytes: 0 }));
  const reserve_bytes = reserveOf(total_bytes);
  if (free_bytes >= reserve_bytes) return null;
  return new DriverError(
    'no-space',
    `the backup was stopped, because its target has less than ${Math.ceil(reserve_bytes / bytes_per_mib)} MiB free`,
    'free some space there, for example with skein backup prune',
  );
}

/** Runs a transfer, and aborts it if the free space that `task.space` reports falls below the reserve. */
export async function keepingReserve<T>(
  task: TransferTask,
  transfer: (task: TransferTask) => Promise<T>,
): Promise<T> {
  const { space } = task;
  if (space === undefined) return transfer(task);
  let found = await shortage(space);
  if (found !== null) throw found;
  const full = new AbortController();
  let is_running = true;
  const watch = async (): Promise<void> => {
    while (is_running && found === null) {
      await sleep(poll_ms);
      if (is_running) found = await shortage(space);
    }
    if (is_running) full.abort(found);
  };
  void watch();
  try {
    return await transfer({ ...task, signal: AbortSignal.any([task.signal, full.signal]) });
  } catch (error) {
    throw found ?? error;
  } finally {
    is_running = false;
  }
}
