/**
 * The positions of a folder's configuration backups. They are in one small file, so that a listing reads no
 * document.
 */

import * as z from 'zod';
import type { BackupStore, StoredFile } from '../../../../drivers/backup-store/types.ts';
import { parsed } from '../manifest.ts';
import { type Orderable, type Position, position } from '../order.ts';

/** Earlier releases ignore a file with this name. */
const file_name = 'order.json';
const max_bytes = 16 << 20;

/** By ID. It is empty if the file is missing or damaged, because the backups must be usable without it. */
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
