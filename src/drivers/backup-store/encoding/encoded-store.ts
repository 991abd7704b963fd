/**
 * A backup store that compresses and encrypts the files in its folders. Callers use the file names without
 * suffixes. Releases that do not know the suffixes ignore such files. If there is a key, unencrypted texts in
 * a folder are never trusted.
 */

import { DriverError } from '../../types.ts';
import type { BackupStore } from '../types.ts';
import { decryptText, encryptText, needProgram } from './age.ts';
import { type Encoding, type FileSuffix, type Filters, key_check_name } from './types.ts';

const decryptions_at_once = 4;
/** The memory limit refuses a file that asks for a huge window. */
const zstd_args = { write: ['-q', '-c', '-3'], read: ['-q', '-c', '-d', '--memory=32MB'] } as const;

const plainName = (name: string): string => name.replace(/(?:\.zst\.age|\.zst|\.age|\.v2)(\.new)?$/, '$1');
const isManifest = (name: string): boolean => /^[^.]+\.json$/.test(name);
/**
 * Returns whether a text file is encrypted. In the root, only the key check file is, because clusters that
 * have no key must be able to read the other files there.
 */
const isPrivate = (folder: string, name: string): boolean => folder !== '' || name === key_check_name;

async function filtersFor(
  key: string | null,
  suffix: FileSuffix,
  direction: 'read' | 'write',
): Promise<Filters> {
  const zstd = suffix.startsWith('.zst')
    ? [{ argv: [await needProgram('zstd'), ...zstd_args[direction]] }]
    : [];
  if (!suffix.endsWith('.age')) return zstd;
  if (key === null)
    throw new DriverError('invalid', 'it is encrypted, and this cluster does not have the key');
  const age = {
    argv: [await needProgram('age'), direction === 'write' ? '-e' : '-d', '-i', '/proc/self/fd/3'],
    key,
  };
  return direction === 'write' ? [...zstd, age] : [age, ...zstd];
}

type Texts = Pick<BackupStore, 'readTexts' | 'writeText'>;

function encryptedTexts(store: BackupStore, key: string): Texts {
  return {
    async readTexts(folder, names) {
      const stored = await store.readTexts(
        folder,
        names.map((name) => (isPrivate(folder, name) ? `${name}.age` : name)),
      );
      const decrypt = (name: string, text: string | null) =>
        text !== null && isPrivate(folder, name) ? decryptText(key, `${folder}/${name}`, text) : text;
      const texts: (string | null)[] = [];
      for (let at = 0; at < names.length; at += decryptions_at_once) {
        const some = names.slice(at, at + decryptions_at_once);
        texts.push(
          ...(await Promise.all(some.map((name, index) => decrypt(name, stored[at + index] ?? null)))),
        );
      }
      return texts;
    },
    writeText: async (folder, name, text) =>
      isPrivate(folder, name)
        ? store.writeText(folder, `${name}.age`, await encryptText(key, `${folder}/${name}`, text))
        : store.writeText(folder, name, text),
  };
}

/**
 * Reads and writes unencrypted text files. The manifest (the JSON description) of a compressed backup gets
 * the suffix `.v2`. This hides it from earlier releases, which would report the backup as broken.
 */
function plainTexts(store: BackupStore, compress: boolean): Texts {
  return {
    async readTexts(folder, names) {
      const texts = await store.readTexts(folder, names);
      const missing = names.filter((name, at) => texts[at] === null && isManifest(name));
      if (missing.length === 0) return texts;
      const others = await store.readTexts(
        folder,
        missing.map((name) => `${name}.v2`),
      );
      return names.map((name, at) => texts[at] ?? others[missing.indexOf(name)] ?? null);
    },
    writeText: (folder, name, text) =>
      store.writeText(folder, compress && isManifest(name) ? `${name}.v2` : name, text),
  };
}

export function createEncodedStore(store: BackupStore, { key, compress }: Encoding): BackupStore {
  const suffix: FileSuffix = `${compress ? '.zst' : ''}${key === null ? '' : '.age'}`;
  return {
    ...(key === null ? plainTexts(store, compress) : encryptedTexts(store, key)),
    suffix,
    async checkEncoding() {
      if (compress) await needProgram('zstd');
      if (key !== null) await encryptText(key, '', '');
    },
    folders: () => store.folders(),
    async files(folder) {
      const files = await store.files(folder);
      if (folder === '') return files;
      // If somebody has unpacked a file beside the original, the original's size is reported, because its
      // longer name sorts last.
      const sorted = files.toSorted((a, b) => a.name.length - b.name.length);
      const sizes = new Map(sorted.map(({ name, size_bytes }) => [plainName(name), size_bytes]));
      return [...sizes].map(([name, size_bytes]) => ({ name, size_bytes }));
    },
    async remove(folder, names) {
      if (folder === '' || names.length === 0) return store.remove(folder, names);
      const unwanted = new Set(names);
      const encoded = (await store.files(folder)).flatMap(({ name }) =>
        !unwanted.has(name) && unwanted.has(plainName(name)) ? name : [],
      );
      await store.remove(folder, [...names, ...encoded]);
    },
    async withReader(folder, name, use, stored_as = suffix) {
      const filters = await filtersFor(key, stored_as, 'read');
      return store.withReader(folder, name + stored_as, (from) => use({ ...from, filters }));
    },
    async withWriter(folder, name, use) {
      const filters = await filtersFor(key, suffix, 'write');
      return store.withWriter(folder, name + suffix, (to) => use({ ...to, filters }));
    },
  };
}
