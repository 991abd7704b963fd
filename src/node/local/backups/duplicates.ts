/**
 * Detects that two backup targets are the same storage, even if it is reached through a symbolic link, a
 * second mount or another name of the S3 server.
 */

import { type BackupTarget, duplicatesOf } from '../../../config/backups/backups.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { marker_name } from './marker.ts';
import { openStore } from './stores.ts';

type Target = Omit<BackupTarget, 'ctime'>;

/** The timeout is short so that an unresponsive target does not delay jobs on other targets for long. */
const lookup_timeout_s = 10;

/** Null if the file is missing, or the target cannot be read. */
async function textIn(world: ActionWorld, target: Target, name: string): Promise<string | null> {
  const timeout_s = Math.min(target.timeout_s, lookup_timeout_s);
  try {
    return (await openStore(world, { ...target, timeout_s }).readTexts('', [name]))[0] ?? null;
  } catch {
    return null;
  }
}

async function havingText(
  world: ActionWorld,
  targets: readonly Target[],
  name: string,
  text: string,
): Promise<readonly Target[]> {
  const texts = await Promise.all(targets.map((each) => textIn(world, each, name)));
  return targets.filter((_each, at) => texts[at] === text);
}

/**
 * Resolves to the name of another target that is the same storage as `target`, or to null. Each target has a
 * marker file with a unique token, but a copy of a target has the same marker. To tell a copy from the same
 * storage, a temporary probe file is written to `target` and looked for in the others.
 * @param may_write False if the target belongs to another cluster. A copy then counts as a duplicate.
 */
export async function findDuplicate(
  world: ActionWorld,
  target: Target,
  may_write: boolean,
): Promise<string | null> {
  const others = world.state.list('backup_targets').filter(({ name }) => name !== target.name);
  const [known] = duplicatesOf(target, others);
  if (known !== undefined || others.length === 0) return known ?? null;
  const store = openStore(world, target);
  const [marker] = await store.readTexts('', [marker_name]);
  const suspects = marker ? await havingText(world, others, marker_name, marker) : [];
  if (suspects.length === 0 || !may_write) return suspects[0]?.name ?? null;
  const token = world.env.uuid();
  const probe_name = `_skein-probe-${token}.txt`;
  try {
    // If the probe cannot be written, the target is not reported as a duplicate. That is safe: nothing can be
    // deleted through a read-only copy, such as a snapshot of the file system.
    await store.writeText('', probe_name, token).catch(() => undefined);
    return (await havingText(world, suspects, probe_name, token))[0]?.name ?? null;
  } finally {
    await store.remove('', [probe_name]).catch(() => undefined);
  }
}
