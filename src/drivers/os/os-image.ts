/** Reads the raw image that a disk is installed from: a file of this host, or what a URL answers. */
import { constants } from 'node:fs';
import { fileFormatOf } from '../../text/file-format.ts';
import { filesFor } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import type { ImagePiece } from './types.ts';

const piece_bytes = 1 << 20;
/** For each piece, so that a server which drips does not hold a job for ever. */
const default_patience_ms = 120_000;

interface Source {
  /** null: not known before it has ended. */
  readonly size_bytes: number | null;
  readonly chunks: AsyncIterable<Uint8Array>;
}

async function* fileChunks(path: string): AsyncGenerator<Uint8Array> {
  // Should it have become a pipe since it was looked at.
  const file = await filesFor(path).open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    for (let at = 0; ; ) {
      const bytes = await file.read(piece_bytes, at);
      if (bytes.length === 0) return;
      at += bytes.length;
      yield bytes;
    }
  } finally {
    await file.close();
  }
}

async function fromFile(path: string): Promise<Source> {
  const found = await filesFor(path).stat(path);
  if (!found.is_file) throw new Error('expected a regular file');
  return { size_bytes: found.size, chunks: fileChunks(path) };
}

async function fromUrl(url: string, signal: AbortSignal): Promise<Source> {
  const answer = await fetch(url, { signal, headers: { 'accept-encoding': 'identity' } });
  if (url.startsWith('https:') && !answer.url.startsWith('https:'))
    throw new Error(`it redirects to ${answer.url}: expected https`);
  if (answer.status !== 200 || answer.body === null)
    throw new Error(`the server answered ${answer.status}: expected 200`);
  const length = answer.headers.has('content-encoding') ? null : answer.headers.get('content-length');
  return { size_bytes: length === null ? null : Number(length), chunks: answer.body };
}

async function* piecesOf(image: string, most_bytes: number, signal: AbortSignal): AsyncGenerator<ImagePiece> {
  const { size_bytes, chunks } = await (image.startsWith('/') ? fromFile(image) : fromUrl(image, signal));
  const tooLarge = (size: string) =>
    new Error(`the image (${size} bytes) is larger than the disk (${most_bytes} bytes)`);
  if (size_bytes !== null && size_bytes > most_bytes) throw tooLarge(String(size_bytes));
  let offset = 0;
  for await (const bytes of inPieces(chunks)) {
    const format = offset === 0 ? fileFormatOf(bytes) : null;
    if (format !== null) throw new Error(`it is ${format.name}: expected a raw disk image; ${format.advice}`);
    if (offset + bytes.length > most_bytes) throw tooLarge(`more than ${most_bytes}`);
    yield { offset, bytes, size_bytes };
    offset += bytes.length;
  }
  if (offset === 0) throw new Error('it is empty');
  if (size_bytes !== null && offset !== size_bytes)
    throw new Error(`it ended after ${offset} of ${size_bytes} bytes`);
}

/** All but the last are whole. */
async function* inPieces(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let piece = Buffer.allocUnsafe(piece_bytes);
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      const part = chunk.subarray(at, at + piece_bytes - filled);
      piece.set(part, filled);
      at += part.length;
      filled += part.length;
      if (filled < piece_bytes) continue;
      yield piece;
      piece = Buffer.allocUnsafe(piece_bytes);
      filled = 0;
    }
  }
  if (filled > 0) yield piece.subarray(0, filled);
}

/** Does not wait for a file system that hangs. */
function inTime<T>(work: Promise<T>, signal: AbortSignal, patience_ms: number): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const cancel = () => reject(new Error('reading was canceled'));
  const timer = setTimeout(
    () => reject(new Error(`less than 1 MiB was received in ${patience_ms / 1000} s`)),
    patience_ms,
  );
  signal.addEventListener('abort', cancel);
  if (signal.aborted) cancel();
  work.then(resolve, reject);
  return promise.finally(() => {
    clearTimeout(timer);
    signal.removeEventListener('abort', cancel);
  });
}

/** The image in order, a MiB at a time. @throws DriverError before the first piece, wherever that can be known by then */
export async function* readOsImage(
  image: string,
  most_bytes: number,
  signal: AbortSignal,
  patience_ms = default_patience_ms,
): AsyncGenerator<ImagePiece> {
  const over = new AbortController();
  const pieces = piecesOf(image, most_bytes, over.signal);
  try {
    for (;;) {
      const next = await inTime(pieces.next(), signal, patience_ms);
      if (next.done) return;
      yield next.value;
    }
  } catch (error) {
    const { message, cause } = error as Error;
    throw new DriverError(
      'failed',
      `image ${image}: ${message}${cause instanceof Error ? `: ${cause.message}` : ''}`,
    );
  } finally {
    over.abort();
    // Closes the file once a read that hangs has returned. A download can only say that it was aborted.
    pieces.return(undefined).catch(() => undefined);
  }
}
