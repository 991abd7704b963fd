/**
 * Opens a disk by its URI. A qemu-nbd process talks to the storage, so storage that hangs never blocks the
 * agent.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NbdConnection } from '../../nbd/nbd-connection.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import type { WriteFence } from '../types.ts';
import { uriFileName } from './disk-uri.ts';

export interface OpenUri {
  readonly size_bytes: number;
  read(length: number, offset: number): Promise<Buffer>;
  /** The data is durable when this resolves. */
  write(bytes: Uint8Array, offset: number): Promise<void>;
  /** Resolves when the process has ended. It never rejects. */
  close(): Promise<void>;
}

export interface OpenOptions {
  readonly writable: boolean;
  readonly signal?: AbortSignal;
  readonly admit?: WriteFence['admit'];
}

export const open_timeout_ms = 60_000;
const request_timeout_ms = 120_000;
export const close_timeout_ms = 10_000;
/**
 * The maximum lifetime of the process. It is only a fallback, because the job that uses the process ends it
 * sooner.
 */
const lifetime_ms = 24 * 86_400_000;
const poll_ms = 20;

export interface QemuTool {
  /** Resolves, with the reason, when the process has ended. */
  readonly ended: Promise<DriverError>;
  isRunning(): boolean;
  /** Kills the process unless `work` settles in time. `work` must settle when the process ends. */
  within<T>(timeout_ms: number, work: Promise<T>): Promise<T>;
}

/** Starts a program that serves `uri` and that dies with the agent. */
export function startQemuTool(
  uri: string,
  program: string,
  argv: readonly string[],
  { signal, admit }: Omit<OpenOptions, 'writable'>,
): QemuTool {
  const kill = new AbortController();
  let running = true;
  const ended = runCommand(['setpriv', '--pdeathsig', 'KILL', ...argv], {
    timeout_ms: lifetime_ms,
    signal: AbortSignal.any([kill.signal, ...(signal ? [signal] : [])]),
    allow_failure: true,
    admit,
  })
    .then(
      ({ stderr }) =>
        stderr
          .trim()
          .replace(/ 'json:.*?'| --\w+ \{.*\}/g, '')
          .slice(-2_000) || `${program} exited`,
      (error: Error) => error.message.replace(/^"setpriv .*?" (?=was )/, `${program} `),
    )
    .then((why) => {
      running = false;
      if (kill.signal.aborted) return kill.signal.reason as DriverError;
      const hint = /Unknown (driver|protocol)|failed to execute|^env: /.test(why)
        ? 'install qemu-utils and qemu-block-extra'
        : '';
      return new DriverError('failed', `cannot use ${uri}: ${why}`, hint);
    });
  return {
    ended,
    isRunning: () => running,
    within(timeout_ms, work) {
      const late = () =>
        kill.abort(new DriverError('timeout', `${uri} did not answer within ${timeout_ms / 1000} s`));
      const timer = setTimeout(late, timeout_ms);
      return work.finally(() => clearTimeout(timer));
    },
  };
}

async function connectWhenReady(socket: string, tool: QemuTool): Promise<NbdConnection> {
  while (tool.isRunning()) {
    const connection = await NbdConnection.open({ socket, name: '' }).catch(() => null);
    if (connection !== null) return connection;
    await sleep(poll_ms);
  }
  throw await tool.ended;
}

export async function openUri(uri: string, options: OpenOptions): Promise<OpenUri> {
  const file = uriFileName(uri);
  const directory = await mkdtemp(join(tmpdir(), 'skein-nbd-'));
  const path = join(directory, 'socket');
  const mode = options.writable ? [] : ['--read-only'];
  const tool = startQemuTool(
    uri,
    'qemu-nbd',
    ['qemu-nbd', '--cache=none', ...mode, '--socket', path, file],
    options,
  );
  const connection = await tool
    .within(open_timeout_ms, connectWhenReady(path, tool))
    .finally(() => rm(directory, { recursive: true, force: true }));

  /** qemu-nbd closes the disk and exits when its client leaves. */
  async function close(): Promise<void> {
    connection.close();
    await tool.within(close_timeout_ms, tool.ended);
  }

  /**
   * Runs a request with a timeout. If the connection is lost, it throws the process's own error instead,
   * which gives the reason.
   */
  const explained = (work: Promise<void>): Promise<void> =>
    tool.within(request_timeout_ms, work).catch(async (error: Error) => {
      if (connection.is_open) throw error;
      await close();
      throw await tool.ended;
    });

  return {
    size_bytes: connection.size_bytes,
    async read(length, offset) {
      const bytes = Buffer.allocUnsafeSlow(length);
      await explained(connection.read(bytes, offset));
      return bytes;
    },
    write: (bytes, offset) => explained(connection.write(bytes, offset, { durable: true })),
    close,
  };
}
