/**
 * Shows disks that have only a URI as regular files, for programs that need a path. QEMU serves the files
 * through FUSE, in a mount namespace of its own, so no mount is left if the agent dies.
 */

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDiskUri, uriBlockOptions } from './disk-uri.ts';
import {
  close_timeout_ms,
  type OpenOptions,
  open_timeout_ms,
  type QemuTool,
  startQemuTool,
} from './open-uri.ts';

export interface DiskFiles {
  /** The path of each disk. A disk that already had a path keeps it. */
  readonly paths: readonly string[];
  /** The prefix for the command line of a program that must see the files. */
  readonly prefix: readonly string[];
}

const poll_ms = 20;

/**
 * Makes discards fail, so that programs write zeros instead. QEMU 7 turns a punched hole into a discard,
 * which need not zero anything, and reports success. The error is `EINVAL`, because QEMU would swallow the
 * more fitting `ENOTSUP`.
 */
function withoutDiscards(image: object): object {
  const rule = { event: 'none', iotype: 'discard', errno: constants.errno.EINVAL };
  return { discard: 'unmap', file: { driver: 'blkdebug', discard: 'unmap', 'inject-error': [rule], image } };
}

/** The size is fixed, so that a program that truncates the file cannot shrink the volume. */
function exportArguments(
  uri: string,
  size_mib: number,
  name: string,
  mountpoint: string,
  read_only: boolean,
): readonly string[] {
  const file = { ...uriBlockOptions(uri), cache: { direct: true } };
  const node = {
    driver: 'raw',
    'node-name': name,
    size: size_mib * 2 ** 20,
    ...(read_only ? { file, 'read-only': true } : withoutDiscards(file)),
  };
  const fuse = {
    type: 'fuse',
    id: name,
    'node-name': name,
    mountpoint,
    writable: !read_only,
    'allow-other': 'off',
  };
  return ['--blockdev', JSON.stringify(node), '--export', JSON.stringify(fuse)];
}

/** Waits for the PID file, which QEMU writes when all exports are ready. */
async function pidWhenReady(pid_file: string, tool: QemuTool): Promise<number> {
  while (tool.isRunning()) {
    const text = await readFile(pid_file, 'utf8').catch(() => '');
    if (text.endsWith('\n')) return Number(text);
    await sleep(poll_ms);
  }
  throw await tool.ended;
}

export async function withDiskFiles<T>(
  disks: readonly { readonly path: string; readonly size_mib: number }[],
  options: Omit<OpenOptions, 'writable'> & { readonly read_only?: boolean },
  use: (files: DiskFiles) => Promise<T>,
): Promise<T> {
  const paths = disks.map(({ path }) => path);
  const uris = paths.filter(isDiskUri);
  if (uris.length === 0) return use({ paths, prefix: [] });
  const directory = await mkdtemp(join(tmpdir(), 'skein-disks-'));
  try {
    const pid_file = join(directory, 'pid');
    const argv = [
      'unshare',
      '--mount',
      '--propagation',
      'slave',
      'qemu-storage-daemon',
      '--pidfile',
      pid_file,
    ];
    for (const [index, { path, size_mib }] of disks.entries()) {
      if (!isDiskUri(path)) continue;
      const file = join(directory, `disk${index}`);
      await writeFile(file, '', { mode: 0o600 });
      argv.push(...exportArguments(path, size_mib, `disk${index}`, file, options.read_only === true));
      paths[index] = file;
    }
    const tool = startQemuTool(uris.join(', '), 'qemu-storage-daemon', argv, options);
    const pid = await tool.within(open_timeout_ms, pidWhenReady(pid_file, tool));
    try {
      return await use({ paths, prefix: ['nsenter', `--mount=/proc/${pid}/ns/mnt`, '--'] });
    } finally {
      if (tool.isRunning()) process.kill(pid, 'SIGTERM');
      await tool.within(close_timeout_ms, tool.ended);
    }
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
