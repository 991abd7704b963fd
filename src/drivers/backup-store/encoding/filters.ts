/**
 * Passes a file through zstd and age in the transfer process. They are in its process group, and are killed
 * with it.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { Readable, Writable } from 'node:stream';
import { Flusher, forLater } from '../transfer/pipelining.ts';
import { firstLine, openKeyFile } from './age.ts';
import type { Filters } from './types.ts';

interface Output {
  write(bytes: Buffer): Promise<void>;
  end(): Promise<unknown>;
}

interface FilteredSink extends Output {
  /** Finishes the file. Resolves to its stored size in bytes, after compression and encryption. */
  end(): Promise<number>;
}

interface Chain {
  readonly input: Writable;
  readonly output: Readable | null;
  /** Rejects if one of the programs has failed. */
  readonly ended: Promise<void>;
}

async function failureOf(child: ChildProcess): Promise<string | null> {
  let stderr = '';
  child.stderr!.on('data', (chunk: Buffer) => {
    stderr = `${stderr}${chunk}`.slice(0, 1_000);
  });
  const [code, signal] = await once(child, 'close');
  return code === 0 ? null : firstLine(stderr) || `${child.spawnfile} ended with ${signal ?? code}`;
}

/** The programs are connected directly, so the data between them does not pass through this process. */
function startChain(filters: Filters, output: number | 'pipe'): Chain {
  const children: ChildProcess[] = [];
  for (const { argv, key } of filters.toReversed()) {
    const next = children[0]?.stdin;
    const key_fds = key === undefined ? [] : [openKeyFile(key)];
    children.unshift(spawn(argv[0]!, argv.slice(1), { stdio: ['pipe', next ?? output, 'pipe', ...key_fds] }));
    for (const fd of key_fds) closeSync(fd);
    next?.destroy();
  }
  const ended = Promise.all(children.map(failureOf)).then((failures) => {
    if (failures.some(Boolean)) throw new Error(failures.filter(Boolean).join('; '));
  });
  // Ignore a broken pipe, because the program's exit status explains the failure better.
  const input = children[0]!.stdin!.on('error', () => undefined);
  return { input, output: children.at(-1)!.stdout, ended: forLater(ended) };
}

const send = (input: Writable, bytes: Buffer): Promise<Error | null | undefined> =>
  new Promise((resolve) => input.write(bytes, resolve));

/** @param ended Rejects with the programs' own error, which is thrown in preference to a broken pipe. */
async function write(input: Writable, bytes: Buffer, ended: Promise<unknown>): Promise<void> {
  const error = await send(input, bytes);
  if (error) await ended.then(() => Promise.reject(error));
}

/** The last program writes the file itself, which saves two copies of the data. */
export async function filterToFile(filters: Filters, path: string): Promise<FilteredSink> {
  const file = await open(path, 'wx', 0o600);
  const flusher = new Flusher(() => file.datasync());
  const { input, ended } = startChain(filters, file.fd);
  return {
    write: (bytes) => write(input, bytes, ended).then(() => flusher.wrote(bytes.length)),
    async end() {
      input.end();
      await ended;
      await flusher.finish();
      const { size } = await file.stat();
      await file.close();
      return size;
    },
  };
}

export function filterTo(filters: Filters, sink: Output, alive: () => void): FilteredSink {
  const { input, output, ended } = startChain(filters, 'pipe');
  async function passOn(): Promise<number> {
    let size_bytes = 0;
    for await (const chunk of output as AsyncIterable<Buffer>) {
      await sink.write(chunk);
      size_bytes += chunk.length;
      alive();
    }
    await ended;
    return size_bytes;
  }
  const passed = forLater(passOn());
  return {
    write: (bytes) => write(input, bytes, passed),
    async end() {
      input.end();
      const size_bytes = await passed;
      await sink.end();
      return size_bytes;
    },
  };
}

/**
 * Yields the decoded contents of a stored file. The programs block until their output is read, so no more is
 * unpacked than the reader asks for.
 */
export async function* filterFrom(filters: Filters, stored: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const { input, output, ended } = startChain(filters, 'pipe');
  async function feed(): Promise<void> {
    for await (const chunk of stored) if (await send(input, chunk)) return;
  }
  const fed = forLater(feed().finally(() => input.end()));
  yield* output!;
  // Report a failure of the download first, so that an outage of the backup storage is not reported as a
  // damaged file.
  await fed;
  await ended.catch((error: Error) => {
    throw new Error(`it is damaged or was changed (${error.message})`);
  });
}
