/**
 * Opens an image for writing to a disk. A raw image that is downloaded or unpacked is streamed. Other formats
 * need a file, which may be a temporary copy.
 */

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { withSource } from '../storage/copy/reader.ts';
import { filesFor, filesIn } from '../storage/storage-files.ts';
import { convertImage, readImage } from './convert.ts';
import { type ImageShape, inspectImage } from './inspect.ts';
import { savePieces } from './save.ts';
import { type Pieces, readSource } from './source.ts';
import type { ImageTask, OpenImage } from './types.ts';
import { withContent } from './unpack.ts';

const temporary_prefix = 'temporary-';
/**
 * The names of the temporary files that this process is using. Any other temporary file was left by an agent
 * that died.
 */
const in_use = new Set<string>();
const readable_by_all = 0o004;

const tooLarge = (size: string, most_bytes: number): Error =>
  new Error(`the image (${size} bytes) is larger than the disk (${most_bytes} bytes)`);

async function* atMost(pieces: Pieces, most_bytes: number): Pieces {
  for await (const piece of pieces) {
    if (piece.offset + piece.bytes.length > most_bytes) throw tooLarge(`more than ${most_bytes}`, most_bytes);
    yield piece;
  }
}

export function openFile(path: string, shape: ImageShape, most_bytes: number, task: ImageTask): OpenImage {
  if (shape.disk_bytes > most_bytes) throw tooLarge(String(shape.disk_bytes), most_bytes);
  return {
    kind: 'file',
    disk_bytes: shape.disk_bytes,
    read: (use) => readImage(path, shape.format, task.signal, use),
    writeTo(target) {
      task.progress('writing the image', 0, shape.disk_bytes);
      return convertImage(path, shape.format, shape.disk_bytes, target, task);
    },
  };
}

async function withCopy<T>(
  dir: string,
  pieces: Pieces,
  task: ImageTask,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const files = filesIn(dir);
  await files.mkdir(dir, { recursive: true, mode: 0o700 });
  for (const name of await files.readdir(dir))
    if (name.startsWith(temporary_prefix) && !in_use.has(name))
      await files.rm(join(dir, name), { force: true });
  const name = `${temporary_prefix}${randomUUID()}`;
  in_use.add(name);
  try {
    await savePieces(files, join(dir, name), pieces, (end, total) =>
      task.progress('reading the image', end, total),
    );
    return await use(join(dir, name));
  } finally {
    in_use.delete(name);
    await files.rm(join(dir, name), { force: true });
  }
}

/** @param dir for temporary files */
export function openSource<T>(
  dir: string,
  source: string,
  most_bytes: number,
  task: ImageTask,
  use: (image: OpenImage) => Promise<T>,
): Promise<T> {
  return withContent<T>(
    readSource(source, task.signal),
    task.signal,
    (pieces, read) => withCopy(dir, pieces, task, read),
    async ({ format, unpacked, first, pieces }) => {
      const isReadable = async (): Promise<boolean> =>
        source.startsWith('/') &&
        !unpacked &&
        ((await filesFor(source).stat(source)).mode & readable_by_all) !== 0;
      if (format === undefined) {
        if (task.prefers_speed && (await isReadable()))
          return use(openFile(source, { format: 'raw', disk_bytes: first.size_bytes! }, most_bytes, task));
        if ((first.size_bytes ?? 0) > most_bytes) throw tooLarge(String(first.size_bytes), most_bytes);
        if (!source.startsWith('/') || unpacked)
          return use({ kind: 'stream', pieces: atMost(pieces, most_bytes) });
        const file = { kind: 'file', path: await filesFor(source).realpath(source) } as const;
        return use({
          kind: 'raw',
          disk_bytes: first.size_bytes!,
          read: (act) => withSource(file, task.signal, act),
        });
      }
      const useFile = async (path: string): Promise<T> =>
        use(openFile(path, await inspectImage(path, task.signal), most_bytes, task));
      if (await isReadable()) return useFile(source);
      return withCopy(dir, pieces, task, useFile);
    },
  );
}
