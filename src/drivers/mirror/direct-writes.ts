/**
 * Waits for the direct (O_DIRECT) writes to a file or block device that an ended process has left behind.
 * With io_uring, a process can exit while its writes are still in flight.
 */
import { readFile, realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';

const timeout_ms = 3_000;
const poll_ms = 20;

/** @throws DriverError `timeout` */
export async function awaitDirectWrites(path: string): Promise<void> {
  if (!path.startsWith('/dev/')) {
    // This call changes no data. It is used because ext4 and XFS wait for a file's pending direct I/O before
    // they allocate space, whereas a sync does not wait for it.
    await runCommand(['fallocate', '--keep-size', '--length', '1', path], {
      timeout_ms,
      allow_failure: true,
    });
    return;
  }
  const counters = `/sys/class/block/${basename(await realpath(path))}/inflight`;
  for (let waited_ms = 0; waited_ms < timeout_ms; waited_ms += poll_ms) {
    const [, writes] = (await readFile(counters, 'latin1')).trim().split(/\s+/);
    if (writes === '0') return;
    await sleep(poll_ms);
  }
  throw new DriverError('timeout', `earlier writes to ${path} have not finished`, 'check its disks');
}
