/** Removes the files in a backup target that no backup needs. */

import { sleep } from '../../../runtime/sleep.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { type Catalog, garbageOf } from './catalog.ts';
import type { OpenSeries } from './series.ts';

const poll_ms = 100;
const lease_timeout_ms = 30_000;

/**
 * Removes the files of the folder that no manifest refers to. The files of a running backup look the same, so
 * `catalog` must have been read while the calling job step held the lock that excludes other backups. That is
 * certain if the step has not been aborted and this node's state is up to date, which `mayStart` confirms. If
 * this cannot be confirmed in time, a later job removes the files.
 * @returns The names of the removed files.
 */
export async function removeGarbage(
  world: Pick<ActionWorld, 'env' | 'mayStart'>,
  { store, folder }: OpenSeries,
  catalog: Catalog,
  started_s: number,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const garbage = garbageOf(catalog, started_s);
  for (let waited_ms = 0; garbage.length > 0 && world.mayStart() !== null; waited_ms += poll_ms) {
    signal.throwIfAborted();
    if (waited_ms >= lease_timeout_ms) return [];
    await sleep(world.env, poll_ms);
  }
  signal.throwIfAborted();
  await store.remove(folder, garbage);
  return garbage;
}
