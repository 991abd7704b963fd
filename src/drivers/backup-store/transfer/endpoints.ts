/**
 * Reads or writes one backup file from beginning to end, whether it is a local file, an S3 object (through
 * rclone) or a stream on a Unix socket.
 */

import { once } from 'node:events';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { connect } from 'node:net';
import { filterFrom, filterTo, filterToFile } from '../encoding/filters.ts';
import type { Endpoint } from '../types.ts';
import { openFileSink, openFileSource } from './local-file.ts';
import { type Channel, download, startUpload } from './rclone-streams.ts';
import type { Sink, Source } from './types.ts';

function openSocket(path: string): Channel {
  const socket = connect(path);
  const ended = once(socket, 'close').then(
    () => null,
    (error: Error) => error,
  );
  return { input: socket, output: socket, ended };
}

async function* receive(path: string): AsyncGenerator<Buffer> {
  const { output, ended } = openSocket(path);
  yield* output;
  const error = await ended;
  if (error) throw error;
}

/**
 * @param alive Called to report progress while the target is still taking in data that was written earlier.
 */
export async function openSink(endpoint: Endpoint, size_bytes: number, alive: () => void): Promise<Sink> {
  const { filters = [], ...unfiltered } = endpoint;
  if (filters.length > 0)
    return endpoint.kind === 'file'
      ? filterToFile(filters, endpoint.path)
      : filterTo(filters, await openSink(unfiltered, size_bytes, alive), alive);
  if (endpoint.kind === 'file') return openFileSink(endpoint.path);
  const { input, output, ended } =
    endpoint.kind === 'socket' ? openSocket(endpoint.path) : await startUpload(endpoint, size_bytes, alive);
  output.resume();
  return {
    async write(bytes) {
      const error = await new Promise<Error | null | undefined>((resolve) => input.write(bytes, resolve));
      if (error) throw (await ended) ?? error;
    },
    async end() {
      input.end();
      const error = await ended;
      if (error) throw error;
      return null;
    },
  };
}

async function* chunksOf(endpoint: Endpoint): AsyncGenerator<Buffer> {
  if (endpoint.kind !== 'file')
    return yield* endpoint.kind === 'socket' ? receive(endpoint.path) : download(endpoint);
  const file = await open(endpoint.path, constants.O_RDONLY | constants.O_NOFOLLOW);
  yield* file.createReadStream({ highWaterMark: 1 << 20 });
}

export async function openSource(endpoint: Endpoint): Promise<Source> {
  const { filters = [] } = endpoint;
  if (endpoint.kind === 'file' && filters.length === 0) return openFileSource(endpoint.path);
  const chunks = filters.length > 0 ? filterFrom(filters, chunksOf(endpoint)) : chunksOf(endpoint);
  let rest: Buffer = Buffer.alloc(0);
  return {
    async read(into) {
      for (let filled = 0; filled < into.length;) {
        if (rest.length === 0) {
          const next = await chunks.next();
          if (next.done) return filled;
          rest = next.value;
        }
        const copied = rest.copy(into, filled);
        rest = rest.subarray(copied);
        filled += copied;
      }
      return into.length;
    },
    close: async () => void (await chunks.return(undefined)),
  };
}
