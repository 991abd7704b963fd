/**
 * Checks that this cluster has the key of an encrypted backup target, and turns encryption on for a target.
 */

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

/**
 * Resolves to whether the target is marked as encrypted.
 * @throws Error if the target is encrypted and this cluster's key is missing or wrong.
 */
export async function checkKey(store: BackupStore, { name, encryption_key }: Target): Promise<boolean> {
  const check = (await store.files('')).find((file) => file.name === stored_name);
  if (check === undefined) return false;
  if (encryption_key === undefined)
    throw keyError(
      `backup target ${name} is encrypted, and this cluster does not have its key; give the saved key with --encryption-key-file`,
    );
  if (check.size_bytes <= max_manifest_bytes && (await store.readTexts('', [key_check_name]))[0]) return true;
  throw keyError(
    `wrong encryption key for backup target ${name}: it does not decrypt the file ${stored_name}; if the key is right, that file is damaged, so delete it`,
  );
}

/**
 * Reads the manifests and verification records of a folder. `proven` is the number of files that the key
 * authenticates. `texts` has the name and the unencrypted text of each other file, with null if the file
 * cannot be read without the key either.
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
 * Marks a target as encrypted, unless it is marked already. The call is idempotent.
 * @param adopt If true, the unencrypted backups get encrypted copies of their manifests, which keeps them
 * readable. Adding a target never does that, because an intruder may have replaced the encrypted backups with
 * unencrypted ones.
 * @param read_only The reason why this cluster must not write to the target, or null if it may write.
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
  // The key decrypts the backups, so only the file that marks the target as encrypted is missing. A restore
  // does not need that file.
  if (read_only !== null && proven > 0) return;
  if (read_only !== null) throw new Error(read_only);
  for (const folder of adopt ? folders : [])
    for (const [name, text] of (await unprovenTexts(store, plain, folder)).texts)
      if (text !== null) await store.writeText(folder, name, text);
  await store.writeText('', key_check_name, 'This is the key of this backup target.\n');
}
