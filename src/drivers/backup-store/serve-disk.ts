/**
 * Serves a disk that no guest is using over NBD, so that files, block devices and URIs are all handled alike.
 */

import { existsSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NbdExport } from '../nbd/nbd-connection.ts';
import { accessPath, type DiskAccess } from '../storage/types.ts';
import { uriFileName } from '../storage/uri/disk-uri.ts';
import { close_timeout_ms, open_timeout_ms, startQemuTool } from '../storage/uri/open-uri.ts';
import { makeSocketDirectory } from './socket-directory.ts';
import { prefersDirect } from './transfer/local-file.ts';

export interface ServeOptions {
  readonly writable: boolean;
  readonly signal: AbortSignal;
  readonly admit?: ((pid: number) => Promise<void>) | undefined;
}

const poll_ms = 5;
/**
 * qemu-nbd allocates a buffer for each request. By default glibc returns large ones to the kernel, and the
 * page faults of the next request then take half of the program's time.
 */
const keep_buffers = `GLIBC_TUNABLES=glibc.malloc.mmap_threshold=${8 << 20}:glibc.malloc.trim_threshold=${64 << 20}`;

function fileNameOf(access: DiskAccess): string {
  if (access.kind === 'uri') return uriFileName(access.uri);
  const file = { driver: access.kind === 'file' ? 'file' : 'host_device', filename: access.path };
  return `json:${JSON.stringify({ driver: 'raw', file })}`;
}

/**
 * Serves the disk with qemu-nbd while `use` runs. qemu-nbd has ended when the promise settles. `use` must
 * flush what it writes.
 */
export async function withServedDisk<T>(
  access: DiskAccess,
  { writable, signal, admit }: ServeOptions,
  use: (served: NbdExport) => Promise<T>,
): Promise<T> {
  // Bypass the page cache for disks that another host can take over, because a cached write could land after
  // that host's writes. Also bypass it for block devices, whose cache is stale if another host, or a process
  // that bypasses the cache, has written to them. Writing to other files is merely faster without it.
  const is_direct =
    admit !== undefined || access.kind !== 'file' || (writable && (await prefersDirect(access.path)));
  const cache = is_direct ? 'none' : 'writeback';
  const mode = writable ? '--discard=unmap' : '--read-only';
  const file = fileNameOf(access);
  const directory = await makeSocketDirectory();
  const [socket, ready] = [join(directory, 'socket'), join(directory, 'ready')];
  const argv = [
    'env',
    keep_buffers,
    'qemu-nbd',
    '--persistent',
    mode,
    `--cache=${cache}`,
    '--socket',
    socket,
    '--pid-file',
    ready,
    file,
  ];
  const stop = new AbortController();
  const tool = startQemuTool(accessPath(access), 'qemu-nbd', argv, {
    signal: AbortSignal.any([signal, stop.signal]),
    ...(admit && { admit }),
  });
  async function untilReady(): Promise<void> {
    for (; !existsSync(ready); await sleep(poll_ms)) if (!tool.isRunning()) throw await tool.ended;
  }
  try {
    await tool.within(open_timeout_ms, untilReady());
    const value = await use({ socket, name: '' });
    // Stop qemu-nbd with SIGTERM. If it were killed, it would leave its lock and its watch on an RBD image.
    const pid = tool.isRunning() ? Number(readFileSync(ready, 'utf8')) : 0;
    if (pid > 0) process.kill(pid, 'SIGTERM');
    await tool.within(close_timeout_ms, tool.ended);
    return value;
  } finally {
    stop.abort();
    await tool.ended;
    await rm(directory, { recursive: true, force: true });
  }
}
