/**
 * Lets the source of a finished migration close its Ceph images before it is killed. A killed QEMU keeps the
 * exclusive lock of an image for 30 s, and the guest could not write on the target for that long. Every other
 * guest is killed without delay.
 */

import { steadyMs } from '../../../process/steady-clock.ts';
import { command_timeout_ms, pause, queryStatus } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';

export interface SentGuests {
  /** Records that all of the guest's state was sent, and that the guest is paused here. */
  note(name: string): Promise<void>;
  forget(name: string): void;
  /**
   * Asks the QEMU of a noted guest to exit cleanly, and waits briefly for that. It never rejects. The caller
   * must still kill the guest afterwards.
   */
  quit(name: string): Promise<void>;
}

const quit_timeout_ms = 2_000;
const poll_ms = 20;

export function createSentGuests(guests: GuestProcesses): SentGuests {
  const pids = new Map<string, number>();

  async function quit(name: string, pid: number): Promise<void> {
    const lives = async () => (await guests.find(name))?.pid === pid;
    const deadline_ms = steadyMs() + quit_timeout_ms;
    const asked = await guests
      .monitor(name, async (client) => {
        if (!(await lives()) || (await queryStatus(client, command_timeout_ms)) !== 'postmigrate')
          return false;
        // QEMU may close the monitor before it answers.
        await client.execute('quit', undefined, command_timeout_ms).catch(() => undefined);
        return true;
      })
      .catch(() => true);
    while (asked && steadyMs() < deadline_ms && (await lives())) await pause(poll_ms);
  }

  return {
    async note(name) {
      const [record, process] = await Promise.all([guests.record(name), guests.find(name)]);
      if (process && record?.guest.disks.some(({ path }) => path.startsWith('rbd:')))
        pids.set(name, process.pid);
    },
    forget: (name) => void pids.delete(name),
    async quit(name) {
      const pid = pids.get(name);
      if (pid === undefined) return;
      // Two callers may stop the guest at the same time: the node's periodic check of which guests may run
      // here (lease/guard.ts), and the migration's own clean-up. The entry is deleted only after the wait, so
      // that both of them wait.
      await Promise.race([quit(name, pid).catch(() => undefined), pause(quit_timeout_ms)]);
      pids.delete(name);
    },
  };
}
