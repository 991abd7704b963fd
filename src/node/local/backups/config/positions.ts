/**
 * Stores the order of the configuration backups in a folder. The positions of all backups are kept in one
 * small file, so that listing the backups does not require reading them.
 */

import * as z from 'zod';
import type { BackupStore, StoredFile } from '../../../../drivers/backup-store/types.ts';
import { parsed } from '../manifest.ts';
import { type Orderable, type Position, position } from '../order.ts';

/** Earlier releases ignore a file with this name. */
const file_name = 'order.json';
const max_bytes = 16 << 20;

/**
 * Returns the positions by backup ID. The result is empty if the file is missing or damaged, because the
 * backups must be usable without the file.
 */
export async function readPositions(
  store: BackupStore,
  folder: string,
  files: readonly StoredFile[],
): Promise<Readonly<Record<string, Position>>> {
  if (!files.some(({ name, size_bytes }) => name === file_name && size_bytes <= max_bytes)) return {};
  const [text] = await store.readTexts(folder, [file_name]);
  const found = parsed(z.record(z.string(), position), text ?? '');
  return typeof found === 'string' ? {} : found;
}

export function writePositions(
  store: BackupStore,
  folder: string,
  backups: readonly Orderable[],
): Promise<void> {
  const positions = Object.fromEntries(backups.map((backup) => [backup.id, backup.position]));
  return store.writeText(folder, file_name, `${JSON.stringify(positions)}\n`);
}
