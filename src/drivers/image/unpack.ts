/** Recognizes what a stream holds, and decompresses it if necessary. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { pipeline } from 'node:stream/promises';
import { type FileFormat, fileFormatOf } from '../../text/file-format.ts';
import { withoutOomProtection } from '../process/oom-score.ts';
import { outputTail } from '../process/run-command.ts';
import { inPieces, type Pieces, withFirstPiece } from './source.ts';
import type { ImagePiece } from './types.ts';
import { parser_env, unprivileged } from './unprivileged.ts';

const most_error_chars = 4_096;

export interface Content {
  /** Undefined for a raw image. */
  readonly format: FileFormat['disk_format'];
  /** Whether the source is compressed. */
  readonly unpacked: boolean;
  readonly first: ImagePiece;
  readonly pieces: Pieces;
}

async function* bytesOf(pieces: Pieces): AsyncGenerator<Buffer> {
  for await (const { bytes } of pieces) yield bytes;
}

async function* decompress(program: string, pieces: Pieces, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const [command = '', ...args] = await unprivileged([program, '-dc']);
  const child = withoutOomProtection(() =>
    spawn(command, args, { env: parser_env, signal, killSignal: 'SIGKILL' }),
  );
  let said = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    said = (said + text).slice(-most_error_chars);
  });
  const ended = once(child, 'close').then(
    ([status]) => status as number | null,
    () => null,
  );
  const fed = pipeline(bytesOf(pieces), child.stdin).then(
    () => null,
    // A program that stops reading says why itself.
    (error: NodeJS.ErrnoException) =>
      /^(EPIPE|ECONNRESET|ERR_STREAM_)/.test(error.code ?? '') ? null : error,
  );
  try {
    yield* child.stdout;
    const [status, read_error] = await Promise.all([ended, fed]);
    if (read_error !== null) throw read_error;
    // gzip exits with 2 after a warning, such as one about padding at the end.
    if (status !== 0 && !(program === 'gzip' && status === 2))
      throw new Error(`${program} cannot unpack it: ${outputTail(said, 2).trim()}`);
  } finally {
    child.kill('SIGKILL');
  }
}

function content(first: ImagePiece, pieces: Pieces, unpacked: boolean): Content {
  const found = fileFormatOf(first.bytes);
  if (found !== null && found.disk_format === undefined)
    throw new Error(
      `it ${unpacked ? 'contains' : 'is'} ${found.name}, which Skein cannot use as a disk image; ${found.advice}`,
    );
  return { format: found?.disk_format, unpacked, first, pieces };
}

/** Rejects unless the stream is a disk image, or one that was compressed once. */
export function withContent<T>(
  source: Pieces,
  signal: AbortSignal,
  use: (content: Content) => Promise<T>,
): Promise<T> {
  return withFirstPiece(source, (first, all) => {
    const program = fileFormatOf(first.bytes)?.decompressor;
    if (program === undefined) return use(content(first, all, false));
    const unpacked = inPieces({ offset: 0, size_bytes: null, chunks: decompress(program, all, signal) });
    return withFirstPiece(unpacked, (inner, rest) => use(content(inner, rest, true)));
  });
}
