/** Checks that this cluster has the key of an encrypted target, and turns encryption on. */

import type { BackupTarget } from '../../../config/backups/backups.ts';
import { checkInstanceName } from '../../../config/validate.ts';
import { key_check_name } from '../../../drivers/backup-store/encoding/types.ts';
import type { BackupStore } from '../../../drivers/backup-store/types.ts';
import { invalidParameter, withInfo } from '../../../errors/error-info.ts';
import { idOfFile, max_manifest_bytes } from './manifest.ts';
import { openStore, type StoreWorld } from './stores.ts';

type Target = Omit<BackupTarget, 'ctime'>;

const stored_name = `${key_check_name}.age`;

const keyError = (message: string): Error =>
  withInfo(new Error(message), invalidParameter('encryption_key_secret'));

/** Resolves to whether the target is marked as encrypted. @throws Error if its key is missing or wrong */
export async function checkKey(store: BackupStore, { name, encryption_key }: Target): Promise<boolean> {
  const check = (await store.files('')).find((file) => file.name === stored_name);
  if (check === undefined) return false;
  if (encryption_key === undefined)
    throw keyError(
      `backup target ${name} is encrypted, and this cluster does not have its key; give the saved key with --encryption-key-file`,
    );
  if (check.size_bytes <= max_manifest_bytes && (await store.readTexts('', [key_check_name]))[0]) return true;
  throw keyError(
    `wrong encryption key for backup target ${name}: it does not decrypt the file ${stored_name}`,
  );
}

/**
 * The manifests and verification records that the key does not vouch for, by name. Null for one that is not
 * plain either.
 */
async function unprovenTexts(store: BackupStore, plain: BackupStore, folder: string) {
  const names = (await store.files(folder)).flatMap(({ name, size_bytes }) =>
    name.endsWith('.json') && idOfFile(name) !== undefined && size_bytes <= max_manifest_bytes ? name : [],
  );
  const proven = await store.readTexts(folder, names);
  const others = names.filter((_name, at) => proven[at] === null);
  const texts = await plain.readTexts(folder, others);
  return {
    proven: names.length - others.length,
    texts: others.map((name, at) => [name, texts[at] ?? null] as const),
  };
}

/**
 * Marks a target as encrypted, unless it is already. It can be repeated.
 * @param adopt the plain backups get encrypted copies of their manifests, which keeps them readable. Adding a
 * target never does that, because an intruder may have replaced the encrypted backups with plain ones.
 * @param read_only why this cluster must not write to the target
 */
export async function installKey(
  world: StoreWorld,
  target: Target,
  adopt: boolean,
  read_only: string | null,
): Promise<void> {
  const store = openStore(world, target);
  const { encryption_key, ...without_key } = target;
  if ((await checkKey(store, target)) || encryption_key === undefined) return;
  const plain = openStore(world, without_key);
  let [proven, unreadable, unencrypted] = [0, 0, 0];
  const folders = (await store.folders()).filter((each) => checkInstanceName(each) === null);
  for (const folder of folders) {
    const found = await unprovenTexts(store, plain, folder);
    proven += found.proven;
    unreadable += found.texts.filter(([, text]) => text === null).length;
    unencrypted += found.texts.filter(([, text]) => text !== null).length;
  }
  if (proven === 0 && unreadable > 0)
    throw keyError(
      `wrong encryption key for backup target ${target.name}: it decrypts none of the backups there`,
    );
  if (proven === 0 && unencrypted > 0 && !adopt)
    throw new Error(
      `the backups in ${target.location} are not encrypted; if you expect that, add the target without a key, and then turn encryption on with skein backup target modify`,
    );
  // Only the mark was lost, and restoring does not need it.
  if (read_only !== null && proven > 0) return;
  if (read_only !== null) throw new Error(read_only);
  for (const folder of adopt ? folders : [])
    for (const [name, text] of (await unprovenTexts(store, plain, folder)).texts)
      if (text !== null) await store.writeText(folder, name, text);
  await store.writeText('', key_check_name, 'This is the key of this backup target.\n');
}
