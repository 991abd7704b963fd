/**
 * Reads a file that a person saved. A file that is too large is refused unread, a pipe as soon as it passes
 * the limit.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { checkSize, decodeText } from './decode.ts';

/**
 * Reads and decodes a text file.
 *
 * @param path A path, or 0 for the standard input.
 * @throws TextError, and what `fs` throws
 */
export function readTextFileSync(path: string | 0, max_bytes: number): string {
  return decodeText(readBytesSync(path, max_bytes));
}

/** Like {@link readTextFileSync}, for a file that need not be text. */
export function readBytesSync(path: string | 0, max_bytes: number): Buffer {
  const fd = path === 0 ? 0 : openSync(path, 'r');
  try {
    checkSize(fstatSync(fd).size, max_bytes);
    const buffer = Buffer.allocUnsafe(1 << 16);
    const chunks: Buffer[] = [];
    let size = 0;
    for (let count = readSync(fd, buffer); count > 0; count = readSync(fd, buffer)) {
      size += count;
      checkSize(size, max_bytes, false);
      chunks.push(Buffer.from(buffer.subarray(0, count)));
    }
    return Buffer.concat(chunks);
  } finally {
    if (path !== 0) closeSync(fd);
  }
}
