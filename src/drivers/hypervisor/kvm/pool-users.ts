/**
 * Assigns UIDs for `security_model=pool`. Each guest runs with a UID that no other process on its host has.
 */
import { readdir, readFile } from 'node:fs/promises';
import { createTurns } from '../../../runtime/turns.ts';
import { DriverError } from '../../types.ts';
import type { GuestSpec } from '../types.ts';

async function usersOfProcesses(): Promise<readonly number[]> {
  const uids: number[] = [];
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const status = await readFile(`/proc/${pid}/status`, 'latin1').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT' || error.code === 'ESRCH') return '';
      throw error;
    });
    uids.push(...(/^Uid:\t(.*)$/m.exec(status)?.[1]?.split('\t') ?? []).map(Number));
  }
  return uids;
}

/**
 * @param recorded Returns the UIDs in the records of the existing guests. /proc is not enough, because a QEMU
 * that an earlier agent started may not have dropped root yet.
 */
export function createPoolUsers(recorded: () => Promise<readonly (number | undefined)[]>) {
  const turns = createTurns();
  /** The UIDs of the guests that are being started, by guest name. */
  const claimed = new Map<string, number>();
  return {
    /**
     * Reserves a free UID of the guest's pool.
     * @throws DriverError if all of them are in use
     */
    claim: ({ name, uid_pool = [] }: GuestSpec): Promise<number> =>
      turns.take('pool', async () => {
        // Read the claims first. If a claim ends during the later lookups, its guest already has a process,
        // which they find.
        const taken = new Set([...claimed.values(), ...(await recorded()), ...(await usersOfProcesses())]);
        for (const [first, last] of uid_pool)
          for (let uid = first; uid <= last; uid++) {
            if (taken.has(uid)) continue;
            claimed.set(name, uid);
            return uid;
          }
        throw new DriverError(
          'failed',
          'all users of the UID pool are in use on this host',
          'gnt-cluster modify --add-uids FIRST-LAST',
        );
      }),
    unclaim: (name: string): void => void claimed.delete(name),
  };
}
