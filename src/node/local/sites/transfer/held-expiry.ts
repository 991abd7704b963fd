/**
 * Deletes the data blocks that are kept ("held") from interrupted transfers from a paired cluster (site), if
 * those transfers will not be continued. A mistake here costs only a repeated transfer.
 */

import type { BackupTarget } from '../../../../config/backups/backups.ts';
import { startTask, type Task } from '../../../../runtime/task.ts';
import { openDirectory } from '../../backups/stores.ts';
import type { SiteWorld } from '../types.ts';
import { dropHeld } from './held-blocks.ts';
import { attemptName, clusterPrefix, held_folder, heldKey, keyOfFile } from './held-files.ts';

/**
 * How long blocks are kept. The time is counted from the start of the last attempt, which may itself have
 * taken weeks.
 */
const keep_s = 30 * 86_400;
const first_look_ms = 600_000;
const interval_ms = 6 * 3_600_000;

async function expireIn(world: SiteWorld, target: BackupTarget): Promise<void> {
  const { state, env } = world;
  const directory = openDirectory(world, target);
  const keys = (await directory.files(held_folder))
    .map(({ name }) => keyOfFile(name))
    .filter((key) => key.startsWith(clusterPrefix(state)));
  if (keys.length === 0) return;
  // Catch up with the leader after listing the files. With an older state, the blocks of a transfer that has
  // just begun would look abandoned.
  await world.catchUp();
  for (const key of new Set(keys)) {
    const [recorded] = await directory.readTexts(held_folder, [attemptName(key)]);
    const replica = state.list('site_replicas').find((each) => heldKey(state, each) === key);
    const is_current_target = replica && state.get('sites', replica.site)?.target === target.name;
    const attempt_s = (is_current_target && replica.incoming?.time) || Number(recorded);
    const is_recent = Math.abs(env.wall_s() - attempt_s) < keep_s;
    if (replica?.role !== 'standby' || !is_recent) await dropHeld({ directory, key });
  }
}

/**
 * Checks all backup target directories that this node can access, because a site may have been removed or
 * given another target.
 */
export async function expireHeldBlocks(world: SiteWorld, task?: Task): Promise<void> {
  for (const target of world.state.list('backup_targets')) {
    if (target.s3 || (target.node !== null && target.node !== world.node_uuid)) continue;
    await expireIn(world, target).catch((error: Error) => task?.fail(error, { target: target.name }));
  }
}

/** Starts the periodic expiry, and returns a function that stops it. */
export function startHeldExpiry(world: SiteWorld): () => void {
  if (world.drivers.backup_stores === undefined) return () => undefined;
  const task: Task = startTask(world.env, 'unfinished-transfers', {
    first_ms: first_look_ms,
    every_ms: interval_ms,
    on_failure: ['debug', 'cannot look for unfinished transfers'],
    no_problem: 'A target need not be mounted on every node.',
    run: () => expireHeldBlocks(world, task),
  });
  return task.stop;
}
