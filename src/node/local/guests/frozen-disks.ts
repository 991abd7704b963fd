/**
 * Keeps the target of a migration from waiting for a DRBD disk that has lost the source node. DRBD freezes
 * the disk's reads and writes, so a process that uses it can neither start nor exit. If the source is dead,
 * only the failover resumes the disk, and the failover waits for the migration's job.
 */

import { sleep } from '../../../runtime/sleep.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { heldDisks } from './disk-activation.ts';

const poll_ms = 500;
/** DRBD resumes a disk by itself if it reconnects, so a short freeze is tolerated. */
const max_frozen_ms = 3_000;

/**
 * Settles as `work` does, or as `giveUp` does if a disk of the instance stays frozen on this node. The work
 * is not canceled, so whatever it does late must be harmless.
 */
export function unlessFrozen<T>(
  { env, state, drivers }: Pick<ActionWorld, 'env' | 'state' | 'drivers'>,
  uuid: string,
  work: Promise<T>,
  giveUp: () => T,
): Promise<T> {
  const instance = state.get('instances', uuid);
  const readers = (instance ? heldDisks(state, instance) : []).flatMap(({ template, spec }) => {
    const replication = drivers.storage.get(template)?.replication;
    // If the status cannot be read, the work's own timeout applies.
    return replication ? [() => replication.status(spec).catch(() => null)] : [];
  });
  if (readers.length === 0) return work;
  const ended = new AbortController();

  async function watch(): Promise<T> {
    for (let usable_at_ms = env.now_ms(); env.now_ms() - usable_at_ms < max_frozen_ms;) {
      await sleep(env, poll_ms, ended.signal);
      if (ended.signal.aborted) return work;
      const statuses = await Promise.all(readers.map((read) => read()));
      if (!statuses.some((status) => status?.frozen)) usable_at_ms = env.now_ms();
    }
    return giveUp();
  }

  return Promise.race([work, watch()]).finally(() => ended.abort());
}
