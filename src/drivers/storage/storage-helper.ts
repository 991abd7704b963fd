/**
 * The helper process that makes the agent's file system calls on the administrator's storage
 * (storage-files.ts). Each request is a single call, so that an operation which the agent has given up does
 * not continue here. No call is synchronous, because the event loop must stay free to notice that the agent
 * has ended.
 */

import * as fs from 'node:fs/promises';
import { namedSystemError } from '../../errors/disk-full.ts';
import { createTurns } from '../../runtime/turns.ts';
import type { Extent } from '../nbd/nbd-connection.ts';
import { blockHashes } from './block-hashes.ts';
import { dataExtents } from './data-extents.ts';
import { lookups } from './storage-lookups.ts';

export interface Request {
  readonly id: number;
  readonly name: keyof Calls;
  readonly args: readonly unknown[];
}

export interface Answer {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: { readonly message: string; readonly code: string | undefined };
}

export type Calls = typeof calls;

const handles = new Map<number, fs.FileHandle>();
/** The buffers of `readChunk`, by the file that was read and by slot. */
const chunks = new WeakMap<fs.FileHandle, Buffer[]>();
/** Reusing these spares the garbage collector, which would cost more than the hashing. */
const spare_buffers: Buffer[] = [];
const max_spare_buffers = 4;
const growing = createTurns();
const zeros = Buffer.alloc(4 << 20);

function handleOf(id: number): fs.FileHandle {
  const handle = handles.get(id);
  if (handle === undefined) throw new Error('the file was closed when the storage helper was restarted');
  return handle;
}

const calls = {
  ...lookups,
  mkdir: (path: string, options: { mode: number; recursive?: boolean }) => fs.mkdir(path, options),
  chmod: (path: string, mode: number) => fs.chmod(path, mode),
  rmdir: (path: string) => fs.rmdir(path),
  rm: (path: string, options?: { force?: boolean; recursive?: boolean }) => fs.rm(path, options),
  rename: (from: string, to: string) => fs.rename(from, to),
  link: (from: string, to: string) => fs.link(from, to),

  async open(id: number, path: string, flags: number | string): Promise<void> {
    handles.set(id, await fs.open(path, flags, 0o600));
  },
  async close(id: number): Promise<void> {
    const handle = handles.get(id);
    handles.delete(id);
    await handle?.close();
  },
  /**
   * Returns the bytes, or only their count if all of them are zero. That saves sending most of a sparse
   * image.
   */
  async read(id: number, length: number, offset: number): Promise<Buffer | number> {
    const { buffer, bytesRead } = await handleOf(id).read(Buffer.allocUnsafe(length), 0, length, offset);
    const bytes = buffer.subarray(0, bytesRead);
    return bytes.equals(zeros.subarray(0, bytesRead)) ? bytesRead : bytes;
  },
  /** Returns the hashes of the blocks of a range, or the number of bytes that were read if the file ends. */
  async hash(id: number, length: number, offset: number, block_bytes: number): Promise<string[] | number> {
    const buffer = spare_buffers.pop() ?? Buffer.allocUnsafe(zeros.length);
    try {
      const into = length <= buffer.length ? buffer : Buffer.allocUnsafe(length);
      const { bytesRead } = await handleOf(id).read(into, 0, length, offset);
      return bytesRead === length ? blockHashes(into.subarray(0, length), block_bytes) : bytesRead;
    } finally {
      if (spare_buffers.length < max_spare_buffers) spare_buffers.push(buffer);
    }
  },
  write: async (id: number, bytes: Uint8Array, offset: number) =>
    (await handleOf(id).write(bytes, 0, bytes.byteLength, offset)).bytesWritten,
  /** Reads into a buffer that stays here, because sending the bytes would take longer than copying them. */
  async readChunk(id: number, slot: number, length: number, offset: number) {
    const handle = handleOf(id);
    const buffers = chunks.get(handle) ?? [];
    chunks.set(handle, buffers);
    if ((buffers[slot]?.length ?? 0) < length) buffers[slot] = Buffer.allocUnsafe(length);
    const { buffer, bytesRead } = await handle.read(buffers[slot]!, 0, length, offset);
    return { length: bytesRead, data: dataExtents(buffer.subarray(0, bytesRead)) };
  },
  async writeChunk(id: number, source: number, slot: number, part: Extent, offset: number): Promise<number> {
    const buffer = chunks.get(handleOf(source))![slot]!;
    return (await handleOf(id).write(buffer, part.offset, part.length, offset)).bytesWritten;
  },
  sync: (id: number) => handleOf(id).sync(),
  /** Extends a file. The calls for one file are serialized, so that a concurrent call can never shrink it. */
  async grow(id: number, path: string, size: number): Promise<void> {
    const handle = handleOf(id);
    const enlarge = async () => {
      if ((await handle.stat()).size < size) await handle.truncate(size);
    };
    await growing.take(path, enlarge);
  },
};

async function answer({ id, name, args }: Request): Promise<Answer> {
  try {
    return { id, value: await (calls[name] as (...args: readonly unknown[]) => Promise<unknown>)(...args) };
  } catch (error) {
    return { id, error: namedSystemError(error) };
  }
}

// Exit by SIGKILL, because an ordinary exit would wait for the calls that hang, and would let them take
// effect.
const die = () => process.kill(process.pid, 'SIGKILL');
process.on('disconnect', die);
// A signal to the whole process group is meant for the agent, which may still need its storage while it
// stops.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => undefined);
process.on('message', async (request: Request) => {
  process.send?.(await answer(request), (error: Error | null) => error && die());
});
