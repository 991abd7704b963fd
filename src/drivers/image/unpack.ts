/** Recognizes what a stream holds, and decompresses it if necessary. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { pipeline } from 'node:stream/promises';
import { type FileFormat, fileFormatOf } from '../../text/file-format.ts';
import { withoutOomProtection } from '../process/oom-score.ts';
import { outputTail } from '../process/run-command.ts';
import { findDisk } from './archive.ts';
import { inPieces, type Pieces, withFirstPiece } from './source.ts';
import type { ImagePiece } from './types.ts';
import { parser_env, unprivileged } from './unprivileged.ts';

const most_error_chars = 4_096;
const unzip_wrong_password = 82;

export interface Content {
  /** Undefined for a raw image. */
  readonly format: FileFormat['disk_format'];
  /** Whether the source is compressed or an archive. */
  readonly unpacked: boolean;
  readonly first: ImagePiece;
  readonly pieces: Pieces;
}

async function* bytesOf(pieces: Pieces): AsyncGenerator<Buffer> {
  for await (const { bytes } of pieces) yield bytes;
}

/** @param input the program's standard input, or the path of the file that it opens */
async function* outputOf(
  argv: readonly string[],
  input: Pieces | string,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const [program] = argv;
  const is_file = typeof input === 'string';
  const [command = '', ...args] = await unprivileged(argv, is_file ? input : undefined);
  const child = withoutOomProtection(() =>
    spawn(command, args, { env: parser_env, signal, killSignal: 'SIGKILL' }),
  );
  let stderr_tail = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr_tail = (stderr_tail + text).slice(-most_error_chars);
  });
  const ended = once(child, 'close').then(
    ([status]) => status as number | null,
    () => null,
  );
  const fed = pipeline(is_file ? [] : bytesOf(input), child.stdin).then(
    () => null,
    // Ignore a broken pipe, because a program that stops reading reports the reason itself.
    (error: NodeJS.ErrnoException) =>
      /^(EPIPE|ECONNRESET|ERR_STREAM_)/.test(error.code ?? '') ? null : error,
  );
  try {
    yield* child.stdout;
    const [status, read_error] = await Promise.all([ended, fed]);
    if (read_error !== null) throw read_error;
    if (program === 'unzip' && status === unzip_wrong_password)
      throw new Error('the archive needs a password; unpack it first (unzip)');
    // gzip exits with 2 after a warning, such as one about padding at the end.
    if (status !== 0 && !(program === 'gzip' && status === 2))
      throw new Error(`${program} cannot unpack it: ${outputTail(stderr_tail, 2).trim()}`);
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

function withDecompressed<T>(
  source: Pieces,
  signal: AbortSignal,
  use: (first: ImagePiece, all: Pieces, was_compressed: boolean) => Promise<T>,
): Promise<T> {
  return withFirstPiece(source, (first, all) => {
    const program = fileFormatOf(first.bytes)?.decompressor;
    if (program === undefined) return use(first, all, false);
    const unpacked = inPieces({
      offset: 0,
      size_bytes: null,
      chunks: outputOf([program, '-dc'], all, signal),
    });
    return withFirstPiece(unpacked, (inner, rest) => use(inner, rest, true));
  });
}

/**
 * Runs `use` with the disk image in a stream. Rejects unless the stream is a disk image or an archive that
 * contains one. Both may be compressed.
 * @param asFile Provides an archive as a file, because it must be read twice. That file may be the source
 * itself, or a copy of the pieces.
 */
export function withContent<T>(
  source: Pieces,
  signal: AbortSignal,
  asFile: (pieces: Pieces, read: (path: string) => Promise<T>) => Promise<T>,
  use: (content: Content) => Promise<T>,
): Promise<T> {
  return withDecompressed(source, signal, (first, all, was_compressed) => {
    const kind = fileFormatOf(first.bytes)?.archive;
    // Only tar can read a compressed archive by itself.
    if (kind === undefined || (kind === 'zip' && was_compressed))
      return use(content(first, all, was_compressed));
    return asFile(all, async (path) => {
      const { argv, size_bytes } = await findDisk(kind, path, signal);
      const disk = inPieces({ offset: 0, size_bytes, chunks: outputOf(argv, path, signal) });
      return withDecompressed(disk, signal, (inner, rest) => use(content(inner, rest, true)));
    });
  });
}
