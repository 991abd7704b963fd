/** Reads a file of this host or a URL in order, a MiB at a time. */

import { constants } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { sendRequest } from '../outbound/request.ts';
import { filesFor } from '../storage/storage-files.ts';
import type { ImagePiece } from './types.ts';

export const piece_bytes = 1 << 20;
/** The timeout for receiving each piece, so that a very slow server does not block a job for ever. */
const default_timeout_ms = 120_000;
const max_redirects = 20;

export type Pieces = AsyncGenerator<ImagePiece, void>;

/** Where a download continues. The first piece has offset 0 if the server cannot continue there. */
export interface Resume {
  offset: number;
  /** The ETag or modification time of the data that was received so far. {@link readSource} sets it. */
  validator: string | null;
}

interface Source {
  readonly offset: number;
  readonly size_bytes: number | null;
  readonly chunks: AsyncIterable<Uint8Array>;
}

async function* fileChunks(path: string): AsyncGenerator<Uint8Array> {
  // Open without blocking, because the file may have been replaced by a pipe since it was checked.
  const file = await filesFor(path).open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    for (let at = 0; ;) {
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
  return { offset: 0, size_bytes: found.size, chunks: fileChunks(path) };
}

async function followRedirects(
  source: string,
  headers: Record<string, string>,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  let url = new URL(source);
  const allowed = url.protocol === 'https:' ? ['https'] : ['http', 'https'];
  for (let redirects = 0; redirects <= max_redirects; redirects += 1) {
    const answer = await sendRequest(url, { headers, signal });
    const { location } = answer.headers;
    if (location === undefined || ![301, 302, 303, 307, 308].includes(answer.statusCode ?? 0)) return answer;
    answer.destroy();
    url = new URL(Buffer.from(location, 'latin1').toString(), url);
    if (!allowed.includes(url.protocol.slice(0, -1)))
      throw new Error(
        `it redirects to ${url.protocol}//${url.host}${url.pathname}: expected ${allowed.join(' or ')}`,
      );
  }
  throw new Error(`it redirects more than ${max_redirects} times`);
}

async function* bodyOf(answer: IncomingMessage): AsyncGenerator<Uint8Array> {
  try {
    yield* answer;
  } catch (cause) {
    throw new Error('the connection was terminated', { cause });
  }
}

async function fromUrl(url: string, resume: Resume, signal: AbortSignal): Promise<Source> {
  const { offset, validator } = resume;
  const range = offset > 0 && { range: `bytes=${offset}-`, ...(validator && { 'if-range': validator }) };
  const answer = await followRedirects(url, { 'accept-encoding': 'identity', ...range }, signal);
  const { statusCode: status, headers } = answer;
  const [, first, total] = /^bytes (\d+)-\d+\/(\d+)$/.exec(headers['content-range'] ?? '') ?? [];
  if (status === 206 && Number(first) === offset)
    return { offset, size_bytes: Number(total), chunks: bodyOf(answer) };
  if (status !== 200) answer.destroy();
  if (range && (status === 206 || status === 416)) {
    resume.offset = 0;
    return fromUrl(url, resume, signal);
  }
  if (status !== 200)
    throw new Error(`the ${status === 407 ? 'proxy' : 'server'} answered ${status}: expected 200`);
  // Like curl, this code does not decode the content encoding. gzip and zstd are recognized later, but other
  // encodings would be mistaken for a raw disk.
  if (/\b(br|deflate)\b/i.test(headers['content-encoding'] ?? ''))
    throw new Error(
      `the server sent it with the encoding ${headers['content-encoding']}, which was not requested`,
    );
  resume.validator = headers.etag ?? headers['last-modified'] ?? null;
  const length = headers['content-length'];
  return { offset: 0, size_bytes: length === undefined ? null : Number(length), chunks: bodyOf(answer) };
}

/** Regroups the chunks into pieces of `piece_bytes`. Only the last piece can be shorter. */
export async function* inPieces({ offset, size_bytes, chunks }: Source): Pieces {
  let piece = Buffer.allocUnsafe(piece_bytes);
  let filled = 0;
  let next = offset;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + piece_bytes - filled);
      piece.set(part, filled);
      at += part.length;
      filled += part.length;
      if (filled < piece_bytes) continue;
      yield { offset: next, bytes: piece, size_bytes };
      next += piece_bytes;
      piece = Buffer.allocUnsafe(piece_bytes);
      filled = 0;
    }
  }
  const end = next + filled;
  if (end === 0) throw new Error('it is empty');
  if (size_bytes !== null && end !== size_bytes)
    throw new Error(`it ended after ${end} of ${size_bytes} bytes`);
  if (filled > 0) yield { offset: next, bytes: piece.subarray(0, filled), size_bytes };
}

/**
 * Rejects on a timeout or a cancellation without waiting for `work`, which may be blocked on a file system
 * that hangs.
 */
function inTime<T>(work: Promise<T>, signal: AbortSignal, timeout_ms: number): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const cancel = () => reject(new Error('reading was canceled'));
  const timer = setTimeout(
    () => reject(new Error(`less than 1 MiB was received in ${timeout_ms / 1000} s`)),
    timeout_ms,
  );
  signal.addEventListener('abort', cancel);
  if (signal.aborted) cancel();
  work.then(resolve, reject);
  return promise.finally(() => {
    clearTimeout(timer);
    signal.removeEventListener('abort', cancel);
  });
}

/** Yields at least one piece, unless it fails. */
export async function* readSource(
  source: string,
  signal: AbortSignal,
  resume: Resume = { offset: 0, validator: null },
  timeout_ms = default_timeout_ms,
): Pieces {
  const over = new AbortController();
  const pieces = (async function* (): Pieces {
    yield* inPieces(await (source.startsWith('/') ? fromFile(source) : fromUrl(source, resume, over.signal)));
  })();
  try {
    for (;;) {
      const next = await inTime(pieces.next(), signal, timeout_ms);
      if (next.done) return;
      yield next.value;
    }
  } finally {
    over.abort();
    // This closes the file once any hanging read has returned. The error is ignored, because a download would
    // only report that it was aborted.
    pieces.return().catch(() => undefined);
  }
}

/** Gives `use` the first piece, and all pieces from the first on. The source is closed afterwards. */
export async function withFirstPiece<T>(
  pieces: Pieces,
  use: (first: ImagePiece, all: Pieces) => Promise<T>,
): Promise<T> {
  const { value: first } = await pieces.next();
  if (first === undefined) throw new Error('it is empty');
  const all = (async function* (): Pieces {
    yield first;
    yield* pieces;
  })();
  try {
    return await use(first, all);
  } finally {
    // Do not await this, because it would wait for a decompressor's read that may still be pending.
    pieces.return().catch(() => undefined);
  }
}
