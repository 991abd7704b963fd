/**
 * The agent's side of DRBD's fence-peer handler, skein-drbd-helper. DRBD runs that program to ask whether a
 * device that has lost its peer may be written alone. The kernel has one helper program for all devices and
 * passes it no settings. Files in a fixed directory therefore record which minors (DRBD device numbers)
 * belong to Skein. Like the devices, these files last until a reboot.
 */

import { once } from 'node:events';
import { chmod, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { checkSocketPath } from '../../mirror/socket-path.ts';
import { DriverError } from '../../types.ts';
import type { Replication } from '../replication.ts';
import { readIfPresent } from './proc-status.ts';

export interface FenceHandler extends Pick<Replication, 'onPeerLost'> {
  /** The UUID of the disk that has this minor; '' if Skein does not use it. */
  ownerOf(minor: number): Promise<string>;
  /** The minor that this disk has; null if it has none. */
  minorOf(disk_uuid: string): Promise<number | null>;
  /** Directs the minor's events to this agent. */
  claim(minor: number, disk_uuid: string): Promise<void>;
  release(minor: number): Promise<void>;
  /** Starts the server that answers the handler's requests. Repeated calls do nothing. */
  listen(): Promise<void>;
  /**
   * Resolves with whether the disk may be written without its peer. The handler would get the same answer.
   */
  mayWriteAlone(disk_uuid: string): Promise<boolean>;
}

const state_dir = '/run/skein-drbd';
const helper_parameter = '/sys/module/drbd/parameters/usermode_helper';
const max_helper_bytes = 79;
const answer_timeout_ms = 20_000;

const claimPath = (minor: number): string => join(state_dir, `minor-${minor}`);

const ownerOf = async (minor: number): Promise<string> =>
  (await readIfPresent(claimPath(minor))).split('\n')[0] ?? '';

let files_written = 0;

/** Replaces a file atomically, because the handler may read it at any moment. */
async function writeLines(path: string, lines: readonly string[]): Promise<void> {
  const temporary = `${path}.${++files_written}.tmp`;
  await writeFile(temporary, `${lines.join('\n')}\n`);
  await rename(temporary, path);
}

async function installHelper(): Promise<void> {
  const helper = fileURLToPath(new URL('./skein-drbd-helper', import.meta.url));
  const current = (await readFile(helper_parameter, 'utf8')).trim();
  if (current === helper) return;
  if (Buffer.byteLength(helper) > max_helper_bytes)
    throw new DriverError(
      'invalid',
      `the path ${helper} is longer than the ${max_helper_bytes} bytes that DRBD accepts`,
      'install Skein in a directory with a shorter name',
    );
  if (basename(current) !== basename(helper)) await writeLines(join(state_dir, 'previous-helper'), [current]);
  await writeFile(helper_parameter, helper);
}

export function createFenceHandler(run_dir: string): FenceHandler {
  const socket_path = join(run_dir, 'drbd.sock');
  let decide: ((disk_uuid: string) => Promise<boolean>) | undefined;
  let listening: Promise<void> | undefined;

  function mayWriteAlone(disk_uuid: string): Promise<boolean> {
    let timer: NodeJS.Timeout;
    return new Promise<boolean>((resolve, reject) => {
      timer = setTimeout(resolve, answer_timeout_ms, false);
      (decide?.(disk_uuid) ?? Promise.resolve(false)).then(resolve, reject);
    })
      .catch(() => false)
      .finally(() => clearTimeout(timer));
  }

  function answer(handler: Socket): void {
    // Ignore socket errors. A handler that has disconnected gets no answer, and so allows nothing.
    handler.on('error', () => undefined);
    handler.setEncoding('utf8').once('data', async (line: string) => {
      handler.end((await mayWriteAlone(line.trim())) ? 'allowed\n' : 'refused\n');
    });
  }

  async function startServer(): Promise<void> {
    await mkdir(run_dir, { recursive: true });
    await rm(checkSocketPath(socket_path), { force: true });
    const server = createServer(answer).listen(socket_path).unref();
    await once(server, 'listening');
    await chmod(socket_path, 0o600);
  }

  function listen(): Promise<void> {
    listening ??= startServer().catch((error: unknown) => {
      listening = undefined;
      throw error;
    });
    return listening;
  }

  return {
    listen,
    mayWriteAlone,
    ownerOf,
    async minorOf(disk_uuid) {
      const used = (await readIfPresent('/proc/drbd')).matchAll(/^ *(\d+): cs:/gm);
      for (const [, minor] of used) if ((await ownerOf(Number(minor))) === disk_uuid) return Number(minor);
      return null;
    },
    async claim(minor, disk_uuid) {
      await mkdir(state_dir, { recursive: true, mode: 0o700 });
      await listen();
      await installHelper();
      await writeLines(claimPath(minor), [disk_uuid, socket_path, process.execPath]);
    },
    release: (minor) => rm(claimPath(minor), { force: true }),
    onPeerLost(next) {
      decide = next;
      return () => {
        if (decide === next) decide = undefined;
      };
    },
  };
}
