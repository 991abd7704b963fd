/**
 * Finds the guests whose QEMU is gone but whose runtime directory is still there, and removes their network
 * interfaces and sockets.
 */
import { join } from 'node:path';
import { guestDirectories } from '../guest-directories.ts';
import type { GuestRemains, Remains } from '../types.ts';
import { readGuestRecord, record_name, removeSockets } from './guest-directory.ts';
import { type GuestProcesses, guestName } from './guest-processes.ts';
import { type Networks, nicsDown } from './hardware/guest-nics.ts';

export function createKvmRemains(run_dir: string, guests: GuestProcesses, networks: Networks): Remains {
  return {
    async list() {
      const found: GuestRemains[] = [];
      for (const directory of await guestDirectories(run_dir)) {
        const record = await readGuestRecord({ record: join(directory, record_name) });
        if (record !== null) found.push({ name: record.guest.name, uuid: record.guest.uuid });
      }
      const running = new Set((await guests.all()).map(guestName));
      return found.filter(({ name }) => !running.has(name));
    },
    disconnect: (name) =>
      guests.turns.take(name, async () => {
        const record = await guests.record(name);
        if (record === null || (await guests.exists(name))) return;
        await nicsDown(networks, record.guest);
        await removeSockets(guests.files(name));
      }),
  };
}
