/**
 * Writes, lists and reads configuration backups. Each cluster has its own folder, so a new cluster never
 * prunes those of a lost one. The store encrypts each file, and authenticates it together with its path.
 */

import { mergeInOrder } from '../../../../config/backups/backup-dates.ts';
import { notEncrypted, config_folder_prefix as prefix } from '../../../../config/backups/config-backup.ts';
import type { BackupStore } from '../../../../drivers/backup-store/types.ts';
import { expiredBackups } from '../../../../ops/opcodes/schedule/retention.ts';
import type { Env } from '../../../../runtime/env.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import type { Actions } from '../../../base/steps/types.ts';
import { idOfFile, manifestName, newBackupId, timeOfId } from '../manifest.ts';
import { inOrder, nextPosition, type Orderable } from '../order.ts';
import { openSeries } from '../series.ts';
import { claimTarget, needWritable } from '../target-owner.ts';
import { type ConfigDocument, documentOf, parseDocument } from './document.ts';
import { readPositions, writePositions } from './positions.ts';
import { convertSecrets } from './secrets.ts';

export interface ConfigBackup {
  readonly id: string;
  readonly cluster_uuid: string;
  readonly time: number;
  readonly size_bytes: number;
}

const max_document_mib = 32;

/**
 * Yields to the event loop. Processing thousands of secrets or objects without yielding would delay
 * heartbeats.
 */
export const nextTurn = (env: Env): Promise<void> => sleep(env, 0);

/** Lists the configuration backups in one folder, in no particular order. */
async function readFolder(
  store: BackupStore,
  folder: string,
): Promise<readonly (ConfigBackup & Orderable)[]> {
  const files = await store.files(folder);
  const positions = await readPositions(store, folder, files);
  return files.flatMap(({ name, size_bytes }) => {
    const id = idOfFile(name);
    if (id === undefined || name !== manifestName(id)) return [];
    return {
      id,
      cluster_uuid: folder.slice(prefix.length),
      time: timeOfId(id),
      size_bytes,
      position: positions[id],
    };
  });
}

/**
 * Lists the configuration backups of all clusters in the store, oldest first.
 * @param now_s The current time, by which the sorting recognizes backups that a wrong clock has dated in the
 * future (see `OrderHints`).
 */
export async function listConfigBackups(
  store: BackupStore,
  now_s = Infinity,
): Promise<readonly ConfigBackup[]> {
  const found: (readonly (ConfigBackup & Orderable)[])[] = [];
  for (const folder of await store.folders())
    if (folder.startsWith(prefix) && /^[\w-]+$/.test(folder))
      found.push(inOrder(await readFolder(store, folder), { now_s }));
  return mergeInOrder(found, now_s).map(({ position: _position, ...backup }) => backup);
}

/** @param store The store of an encrypted backup target. */
export async function readConfigBackup(
  store: BackupStore,
  { id, cluster_uuid, size_bytes }: ConfigBackup,
): Promise<ConfigDocument> {
  // The encrypted file is a third larger than the document.
  const fits = size_bytes <= (2 * max_document_mib) << 20;
  const [text] = fits ? await store.readTexts(prefix + cluster_uuid, [manifestName(id)]) : [];
  if (text) return parseDocument(text);
  throw new Error(
    `configuration backup ${id} is damaged, was changed, or was not written with this target's key`,
  );
}

export const saveConfig: Actions['backup.config'] = async (world, { target, retention }, ctx) => {
  const { env, state } = world;
  const sealed = documentOf(state, target, env.wall_s());
  const series = await openSeries(world, { target, name: prefix + sealed.cluster.uuid }, ctx);
  const { store, folder } = series;
  if (series.target.encryption_key === undefined) throw new Error(notEncrypted(target));
  const document = await convertSecrets(sealed, (secret) => nextTurn(env).then(() => world.unseal(secret)));
  const text = `${JSON.stringify(document)}\n`;
  if (Buffer.byteLength(text) > max_document_mib << 20)
    throw new Error(
      `the configuration, with the user data of all instances, exceeds ${max_document_mib} MiB`,
    );
  await claimTarget(world, series);
  const earlier = await readFolder(store, folder);
  // Earlier releases of Skein order backups by time alone, so advance the time until no other backup has the
  // same timestamp.
  let time = Math.floor(sealed.time);
  while (earlier.some((backup) => backup.time === time)) time++;
  const id = newBackupId(time, env.uuid());
  const all: readonly Orderable[] = [...earlier, { id, time, position: nextPosition(earlier, time) }];
  // Write the file that records the order of the backups first, so that an interruption cannot leave a backup
  // that has no position in that order.
  await writePositions(store, folder, all);
  await store.writeText(folder, manifestName(id), text);
  if ((await store.readTexts(folder, [manifestName(id)]))[0] !== text)
    throw new Error(`configuration backup ${id} cannot be read back from the target`);
  if (retention === null) return { id, pruned: 0 };
  const expired = expiredBackups(
    inOrder(all).map((each) => ({
      ...each,
      damaged: false,
      inferred_time: each.position ? undefined : each.time,
    })),
    retention.keep,
    retention.timezone,
  );
  await needWritable(world, series);
  ctx.signal.throwIfAborted();
  await store.remove(folder, expired.map(manifestName));
  return { id, pruned: expired.length };
};
