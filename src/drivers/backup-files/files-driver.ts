/** Keeps a few backups open, so that a series of commands loads each only once. */

import { existsSync } from 'node:fs';
import { isRoot } from '../image/unprivileged.ts';
import { findProgram } from '../process/program-path.ts';
import { DriverError } from '../types.ts';
import { withDataSocket } from './data-socket.ts';
import type { GuestFiles } from './guest-files.ts';
import { OpenBackup, removeTrees } from './open-backup.ts';
import type { BackupFilesDriver, FileRequest } from './types.ts';

const max_open = 2;

export interface FilesDriverOptions {
  /** The driver owns both directories, and removes what an earlier agent has left there. */
  readonly scratch_dir: string;
  readonly socket_dir: string;
  onError(error: Error): void;
}

async function checkHost(): Promise<void> {
  if (!isRoot()) throw new DriverError('unsupported', 'only an agent that runs as root can open a backup');
  if ((await findProgram('guestfish')) === null)
    throw new DriverError(
      'missing-program',
      'reading the files in a backup needs guestfish, which is not installed on this node',
      'apt-get install --no-install-recommends guestfish libguestfs-xfs ntfs-3g',
    );
}

const busy = (text: string): DriverError =>
  new DriverError('failed', text, 'the same command later, or on another node');

export function createBackupFilesDriver(options: FilesDriverOptions): BackupFilesDriver {
  const { scratch_dir, socket_dir, onError } = options;
  const swept = existsSync(scratch_dir) && removeTrees(scratch_dir, socket_dir).catch(onError);
  /** The open backups by key, from the least to the most recently used. */
  const open = new Map<string, OpenBackup>();

  /**
   * Returns an open backup that must be closed before the backup with this key can be used, or undefined if
   * there is none.
   */
  function obstacle(key: string): OpenBackup | undefined {
    const closing = open.values().find((each) => each.signal.aborted);
    if (closing !== undefined) return closing;
    if (open.get(key)?.is_busy) throw busy('another command is reading this backup on this node');
    if (open.has(key) || open.size < max_open) return undefined;
    const idle = open.values().find((each) => !each.is_busy);
    if (idle === undefined) throw busy(`this node is already reading ${max_open} other backups`);
    return idle;
  }

  async function use<T>(
    request: FileRequest,
    act: (files: GuestFiles, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { key } = request;
    await checkHost();
    await swept;
    for (let old = obstacle(key); old !== undefined; old = obstacle(key)) {
      old.close();
      await old.closed;
    }
    request.signal.throwIfAborted();
    const backup = open.get(key) ?? new OpenBackup(scratch_dir, onError);
    const is_new = !open.delete(key);
    if (is_new) void backup.closed.then(() => open.delete(key));
    open.set(key, backup);
    return backup.use(request, (files) => act(files, backup.signal));
  }

  return {
    list: (request) => use(request, (files) => files.list(request.path)),
    extract: (request, offer, announce) =>
      use(request, (files, signal) =>
        withDataSocket(socket_dir, signal, offer, (sink) => files.extract(request.path, sink, announce)),
      ),
  };
}
