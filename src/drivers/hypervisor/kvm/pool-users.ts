/** `security_model=pool`: each guest of a host runs as a user that no other process there has. */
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

/** @param recorded users of the guests that exist: one that a former agent began may still be root */
export function createPoolUsers(recorded: () => Promise<readonly (number | undefined)[]>) {
  const turns = createTurns();
  /** By guest, while it is started. */
  const claimed = new Map<string, number>();
  return {
    /** @throws DriverError when all are taken */
    claim: ({ name, uid_pool = [] }: GuestSpec): Promise<number> =>
      turns.take('pool', async () => {
        // Claims first: one that ends meanwhile has its process by then.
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
