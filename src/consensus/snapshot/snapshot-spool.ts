/**
 * A spool stores a snapshot while it is being received. Reading it returns exactly the bytes that were
 * appended, or throws. It survives a broken connection, but not a restart of the process. Nothing is synced,
 * because nothing relies on it, and the first `clear` removes the files of an earlier process. It must never
 * touch any other file in its directory.
 */
import { crc32 } from '../log/crc.ts';
import type { LogDisk, SnapshotSpool } from '../types.ts';

const part_pattern = /^incoming-\d+$/;
/**
 * The amount of a snapshot that is held in memory at a time. A smaller snapshot needs no space on the disk,
 * which may be full.
 */
const default_part_bytes = 4 * 1024 * 1024;

interface Part {
  readonly name: string;
  readonly bytes: number;
  /** The CRC32 of the file, which detects a disk that returns wrong bytes. */
  readonly crc: number;
}

/**
 * Returns a spool that writes files named `incoming-N`, each of `part_bytes` or a little more, into a
 * directory that may hold other files. The remainder is held in memory. Disk errors are passed on.
 */
export function diskSpool(disk: LogDisk, part_bytes: number = default_part_bytes): SnapshotSpool {
  let parts: Part[] = [];
  let rest: Uint8Array[] = [];
  let rest_bytes = 0;

  async function writeRest(): Promise<void> {
    const content = Buffer.concat(rest);
    const name = `incoming-${parts.length + 1}`;
    const file = await disk.open(name);
    try {
      await file.write(0, content);
    } finally {
      await file.close();
    }
    parts.push({ name, bytes: content.length, crc: crc32(content) });
    rest = [];
    rest_bytes = 0;
  }

  return {
    async clear() {
      parts = [];
      rest = [];
      rest_bytes = 0;
      for (const name of await disk.list()) if (part_pattern.test(name)) await disk.remove(name);
    },
    async append(bytes) {
      rest.push(bytes);
      rest_bytes += bytes.length;
      if (rest_bytes >= part_bytes) await writeRest();
    },
    async *read() {
      for (const { name, bytes, crc } of parts) {
        const content = await disk.read(name);
        if (content.length !== bytes || crc32(content) !== crc)
          throw new Error(`${name} is not what was written: ${content.length} bytes, expected ${bytes}`);
        yield content;
      }
      yield* rest;
    },
  };
}

/** Returns a spool in memory, for callers without a disk and for tests. */
export function memorySpool(): SnapshotSpool {
  let chunks: Uint8Array[] = [];
  return {
    async clear() {
      chunks = [];
    },
    async append(bytes) {
      chunks.push(bytes);
    },
    async *read() {
      yield* chunks;
    },
  };
}
