/** One backup whose disks are loaded into scratch files, with the guestfish that reads them. */

import { randomUUID } from 'node:crypto';
import { chmod, chown, mkdir, statfs, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { bytes_per_mib } from '../../text/quantities.ts';
import { parser_uid } from '../image/unprivileged.ts';
import { runCommand } from '../process/run-command.ts';
import { reserveOf } from '../storage/reserve-size.ts';
import { DriverError } from '../types.ts';
import { GuestFiles } from './guest-files.ts';
import { Guestfish } from './guestfish.ts';
import { sandbox_dir, sandboxedGuestfish } from './sandbox.ts';
import type { FileRequest } from './types.ts';

const idle_ms = 600_000;
const space_poll_ms = 100;
/**
 * The space for libguestfs's own root disk. It is built again for each backup, so that one guest's data
 * cannot affect another's.
 */
const appliance_bytes = 512 * bytes_per_mib;

/**
 * Removes directory trees with `rm`, because deleting large files in this process would occupy the threads
 * that write the Raft log.
 */
export async function removeTrees(...paths: string[]): Promise<void> {
  await runCommand(['rm', '-rf', '--one-file-system', '--', ...paths], { timeout_ms: 600_000 });
}

/**
 * Throws unless `bytes` fit into the directory. Twice the free space that backup transfers must leave
 * (`reserveOf`) has to remain, so that browsing a backup stops before a running backup or snapshot has to.
 */
async function needSpace(directory: string, bytes: number): Promise<void> {
  const { bavail, blocks, bsize } = await statfs(directory);
  const needed_bytes = bytes + 2 * reserveOf(blocks * bsize);
  if (bavail * bsize >= needed_bytes) return;
  const [needed, free] = [needed_bytes, bavail * bsize].map((each) => Math.ceil(each / bytes_per_mib));
  throw new DriverError(
    'no-space',
    `not enough space for a copy of the backup: ${directory} has ${free} MiB free, and needs at least ${needed} MiB`,
    'free some space there, or run the command on another node',
  );
}

export class OpenBackup {
  readonly #directory: string;
  readonly #stop = new AbortController();
  readonly signal: AbortSignal = this.#stop.signal;
  /** Resolves when its processes and files are gone. */
  readonly closed: Promise<void>;
  is_busy = false;
  #files: Promise<GuestFiles> | undefined;
  #fish: Guestfish | undefined;
  #idle: NodeJS.Timeout | undefined;

  constructor(scratch_dir: string, onError: (error: Error) => void) {
    this.#directory = join(scratch_dir, randomUUID());
    this.closed = new Promise((resolve) => this.signal.addEventListener('abort', resolve))
      .then(() => this.#cleanUp())
      .catch(onError);
  }

  close(reason: unknown = new Error('the backup was closed')): void {
    this.#stop.abort(reason);
  }

  /**
   * Runs `act` on the backup's files, after loading them if necessary. guestfish cannot abandon a command, so
   * canceling the request closes the backup.
   */
  async use<T>(request: FileRequest, act: (files: GuestFiles) => Promise<T>): Promise<T> {
    const cancel = (): void => this.close(new Error('the command was canceled'));
    request.signal.addEventListener('abort', cancel);
    this.is_busy = true;
    clearTimeout(this.#idle);
    try {
      this.#files ??= this.#load(request);
      await this.#files.catch((error: Error) => this.close(error));
      return await act(await this.#files);
    } catch (error) {
      this.signal.throwIfAborted();
      // A damaged file system may have crashed the virtual machine.
      await this.#fish?.ask('ping-daemon').catch(() => this.close());
      throw error;
    } finally {
      request.signal.removeEventListener('abort', cancel);
      this.is_busy = false;
      this.#idle = setTimeout(() => this.close(), idle_ms).unref();
    }
  }

  async #load({ disks, use_kvm, notify }: FileRequest): Promise<GuestFiles> {
    const [directory, work] = [this.#directory, join(this.#directory, 'work')];
    await mkdir(work, { recursive: true, mode: 0o700 });
    await chown(work, parser_uid, parser_uid);
    // The directory can be readable for all users, because only root can enter its parent. The unprivileged
    // guestfish reaches it through a bind mount.
    await chmod(directory, 0o755);
    await needSpace(
      dirname(directory),
      disks.reduce((sum, disk) => sum + disk.data_bytes, appliance_bytes),
    );
    this.#watchSpace();
    const names = disks.map(({ index }) => `disk${index}`);
    for (const [at, disk] of disks.entries()) {
      const path = join(directory, names[at]!);
      await writeFile(path, '');
      await truncate(path, disk.size_bytes);
      await disk.load(path, this.signal);
      await chmod(path, 0o444);
    }
    notify('looking for file systems');
    this.#fish = new Guestfish(await sandboxedGuestfish(directory, use_kvm), this.#stop);
    const files = new GuestFiles(this.#fish);
    await files.start(sandbox_dir, names);
    return files;
  }

  #watchSpace(): void {
    if (this.signal.aborted) return;
    needSpace(dirname(this.#directory), 0).then(
      () => setTimeout(() => this.#watchSpace(), space_poll_ms).unref(),
      (error: Error) => this.close(error),
    );
  }

  async #cleanUp(): Promise<void> {
    await Promise.allSettled([this.#files]);
    await this.#fish?.ended;
    await removeTrees(this.#directory);
  }
}
