/** Reads or writes one file of a target from beginning to end. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { connect } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { rcloneSaid } from '../rclone-message.ts';
import type { Endpoint } from '../types.ts';
import { Flusher } from './pipelining.ts';

export interface Sink {
  /** One call at a time. The bytes may be reused when it resolves. */
  write(bytes: Buffer): Promise<void>;
  /** Resolves when the target has everything. */
  end(): Promise<void>;
}

export interface Source {
  /** One call at a time. Resolves to the number of bytes read, which is less than asked for only at the end. */
  read(into: Buffer): Promise<number>;
  close(): Promise<void>;
}

interface Channel {
  readonly input: Writable;
  readonly output: Readable;
  /** Resolves when the other side has ended, with the reason if it has failed. */
  readonly ended: Promise<Error | null>;
}

function openChannel(endpoint: Exclude<Endpoint, { kind: 'file' }>): Channel {
  if (endpoint.kind === 'socket') {
    const socket = connect(endpoint.path);
    const ended = once(socket, 'close').then(
      () => null,
      (error: Error) => error,
    );
    return { input: socket, output: socket, ended };
  }
  const [program, ...args] = endpoint.argv;
  const child = spawn(program!, args, { env: endpoint.env });
  let said = '';
  child.stderr.on('data', (chunk: Buffer) => {
    said = `${said}${chunk}`.slice(-4_000);
  });
  // The exit status says more than the broken pipe.
  child.stdin.on('error', () => undefined);
  const ended = once(child, 'close').then(
    ([code, signal]) => (code === 0 ? null : new Error(rcloneSaid(said) || `${program}: ${signal ?? code}`)),
    (error: Error) => error,
  );
  return { input: child.stdin, output: child.stdout, ended };
}

export async function openSink(endpoint: Endpoint): Promise<Sink> {
  if (endpoint.kind === 'file') {
    const file = await open(endpoint.path, 'wx', 0o600);
    const flusher = new Flusher(() => file.datasync());
    return {
      async write(bytes) {
        for (let done = 0; done < bytes.length; ) done += (await file.write(bytes, done)).bytesWritten;
        await flusher.wrote(bytes.length);
      },
      end: () => flusher.finish().then(() => file.close()),
    };
  }
  const { input, output, ended } = openChannel(endpoint);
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
    },
  };
}

export async function openSource(endpoint: Endpoint): Promise<Source> {
  if (endpoint.kind === 'file') {
    const file = await open(endpoint.path, constants.O_RDONLY | constants.O_NOFOLLOW);
    return {
      async read(into) {
        let filled = 0;
        for (let count = -1; count !== 0 && filled < into.length; filled += count)
          count = (await file.read(into, filled, into.length - filled, null)).bytesRead;
        return filled;
      },
      close: () => file.close(),
    };
  }
  const { input, output, ended } = openChannel(endpoint);
  const chunks: AsyncIterator<Buffer> = output[Symbol.asyncIterator]();
  let rest: Buffer = Buffer.alloc(0);
  return {
    async read(into) {
      for (let filled = 0; filled < into.length; ) {
        if (rest.length === 0) {
          const next = await chunks.next();
          if (next.done) return ended.then((error) => (error ? Promise.reject(error) : filled));
          rest = next.value;
        }
        const copied = rest.copy(into, filled);
        rest = rest.subarray(copied);
        filled += copied;
      }
      return into.length;
    },
    close: async () => void input.destroy(),
  };
}
