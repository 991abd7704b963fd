/** The agent's own log: JSON lines in `agent.log`, of which one older file is kept. */
import { closeSync, fstatSync, openSync, renameSync, write, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';

/** A position in the log that stays valid when the file is rotated. */
export interface LogCursor {
  readonly inode: number;
  readonly offset: number;
}

export interface LogPage {
  readonly lines: readonly string[];
  /** Where the next page begins. */
  readonly cursor: LogCursor;
}

const default_rotate_bytes = 8 << 20;
const max_pending_bytes = 1 << 20;
const max_page_bytes = 512 << 10;

/**
 * Returns a function that appends a line. It never throws and never waits for the disk: a full or slow disk
 * loses lines here, which standard error still has. What is pending when the process exits is written then.
 */
export function createLogWriter(path: string, rotate_bytes = default_rotate_bytes): (line: string) => void {
  let fd: number | null = null;
  let size = 0;
  let pending = '';
  let writing = false;

  function descriptor(): number {
    if (fd !== null && size >= rotate_bytes) {
      closeSync(fd);
      fd = null;
      renameSync(path, `${path}.1`);
    }
    if (fd === null) {
      fd = openSync(path, 'a', 0o600);
      size = fstatSync(fd).size;
    }
    return fd;
  }

  function flush(): void {
    if (writing || pending === '') return;
    const text = pending;
    pending = '';
    try {
      write(descriptor(), text, (_error, written = 0) => {
        size += written;
        writing = false;
        flush();
      });
      writing = true;
    } catch {
      // There is nowhere to report that the log cannot be opened; the next line tries again.
    }
  }

  process.once('exit', () => {
    try {
      if (pending !== '' && fd !== null) writeSync(fd, pending);
    } catch {
      // There is nowhere to report that the log cannot be written.
    }
  });
  return (line) => {
    if (pending.length < max_pending_bytes) pending += `${line}\n`;
    flush();
  };
}

interface Chunk extends LogPage {
  readonly at_end: boolean;
}

/**
 * Reads a page of whole lines, from the offset that `from` returns for the file's inode, or the last lines if
 * that offset is null. Resolves with null if the file does not exist.
 */
async function readChunk(path: string, from: (inode: number) => number | null): Promise<Chunk | null> {
  const file = await open(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  if (file === null) return null;
  try {
    const { ino: inode, size } = await file.stat();
    const asked = from(inode);
    // A file that is shorter than the cursor was truncated.
    const start = asked === null ? Math.max(0, size - max_page_bytes) : asked > size ? 0 : asked;
    const buffer = Buffer.alloc(Math.min(max_page_bytes, size - start));
    const { bytesRead } = await file.read(buffer, 0, buffer.length, start);
    // A line that is longer than a page is returned in parts.
    const end = buffer.lastIndexOf('\n') + 1 || (bytesRead === max_page_bytes ? bytesRead : 0);
    const lines = buffer
      .toString('utf8', 0, end)
      .split('\n')
      .filter((line) => line !== '');
    const begins_in_a_line = asked === null && start > 0;
    return {
      lines: lines.slice(begins_in_a_line ? 1 : 0),
      cursor: { inode, offset: start + end },
      at_end: end === 0,
    };
  } finally {
    await file.close();
  }
}

/**
 * Returns the lines after `cursor`, or the last `count` lines if it is null. A page holds at most 512 KiB.
 */
export async function readLog(path: string, cursor: LogCursor | null, count: number): Promise<LogPage> {
  if (cursor === null) {
    const last = await readChunk(path, () => null);
    const short = (last?.cursor.offset ?? 0) < max_page_bytes && (last?.lines.length ?? 0) < count;
    const older = short ? await readChunk(`${path}.1`, () => null) : null;
    const lines = [...(older?.lines ?? []), ...(last?.lines ?? [])];
    return {
      lines: lines.slice(Math.max(0, lines.length - count)),
      cursor: last?.cursor ?? { inode: 0, offset: 0 },
    };
  }
  const rotated = await readChunk(`${path}.1`, (inode) => (inode === cursor.inode ? cursor.offset : 0));
  const chunk =
    rotated?.cursor.inode === cursor.inode && !rotated.at_end
      ? rotated
      : await readChunk(path, (inode) => (inode === cursor.inode ? cursor.offset : 0));
  return { lines: chunk?.lines ?? [], cursor: chunk?.cursor ?? cursor };
}
