/**
 * Reads from QEMU's log whether a guest was running when its process was frozen. QEMU's clock keeps running
 * during a freeze, so a watchdog can fire at the thaw although the guest is healthy. The monitor of a frozen
 * process does not answer, but the log has every change of the run state up to the freeze.
 */
import { logTail } from '../../process/log-tail.ts';
import type { GuestFiles } from './guest-directory.ts';

/** Whether the log proves that the guest was running, and so that its watchdog had not fired yet. */
export async function wasLastRunning({ qemu_log }: Pick<GuestFiles, 'qemu_log'>): Promise<boolean> {
  const changes = [...(await logTail(qemu_log)).matchAll(/runstate_set .* new_state \d+ \(([\w-]+)\)/g)];
  return changes.at(-1)?.[1] === 'running';
}
