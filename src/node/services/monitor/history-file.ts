/**
 * Keeps the history of the resource usage of this host and its guests in a file, across restarts of the
 * agent. The file is not synced, because a damaged one is simply ignored.
 */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { pack, unpack } from 'msgpackr';
import type { SavedSubject } from './history.ts';

const version = 1;

/** Resolves with an empty list if the file is missing, damaged or of another version. */
export async function readHistoryFile(path: string): Promise<readonly SavedSubject[]> {
  try {
    const bytes = await readFile(path);
    const body = bytes.subarray(4);
    if (bytes.readUInt32BE() !== crc32(body)) return [];
    const saved = unpack(body) as { version: number; subjects: readonly SavedSubject[] };
    return saved.version === version ? saved.subjects : [];
  } catch {
    return [];
  }
}

export async function writeHistoryFile(path: string, subjects: readonly SavedSubject[]): Promise<void> {
  const body = pack({ version, subjects });
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32BE(crc32(body));
  await writeFile(`${path}.new`, Buffer.concat([checksum, body]), { mode: 0o600 });
  await rename(`${path}.new`, path);
}
