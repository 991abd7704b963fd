/**
 * Carries out on this host what an operator requests from another node: running a shell command, running a
 * restricted command (a program that the host's administrator has put into `restricted_dir`), or copying a
 * file.
 *
 * Every command has a timeout, and only the end of its output is kept. A copied file appears completely or
 * not at all.
 */
import { constants } from 'node:fs';
import { lstat, open, rename, stat, utimes } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { syncDirectory } from '../process/durable-file.ts';
import { default_path } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import type { CommandDriver } from './types.ts';

export interface CommandDriverOptions {
  /** The directory of the restricted commands, like Ganeti's `/etc/ganeti/restricted-commands`. */
  readonly restricted_dir: string;
}

/** The limit for each of stdout and stderr. */
const max_output_bytes = 256 << 10;
const restricted_output_bytes = 16 << 10;
const restricted_timeout_ms = 60_000;
const part_bytes = 1 << 20;
const max_file_bytes = 1 << 30;
const env = { PATH: default_path, HOME: '/root', LC_ALL: 'C.UTF-8' };

function needAbsolute(path: string): void {
  if (!path.startsWith('/') || path.endsWith('/') || path.includes('\0'))
    throw new DriverError('invalid', `file ${JSON.stringify(path)}: expected an absolute path`);
}

/**
 * Rejects unless the path is owned by the agent's user and is not writable by anybody else. A file must also
 * be executable.
 */
async function needOwn(path: string, kind: 'directory' | 'file'): Promise<void> {
  const found = await lstat(path).catch(() => null);
  const refuse = (why: string): never => {
    throw new DriverError('invalid', `${path} ${why}`);
  };
  if (found === null || (kind === 'file' ? !found.isFile() : !found.isDirectory()))
    return refuse(`is not a ${kind} on this host`);
  if (found.uid !== (process.getuid?.() ?? 0) || (found.mode & 0o022) !== 0)
    return refuse('must be owned by root and writable only by root');
  if (kind === 'file' && (found.mode & constants.S_IXUSR) === 0) refuse('is not executable');
}

export function createCommandDriver({ restricted_dir }: CommandDriverOptions): CommandDriver {
  return {
    async shell(command, timeout_ms, signal) {
      const options = { timeout_ms, env, signal, max_output_bytes, allow_failure: true };
      const { code, stdout, stderr } = await runCommand(['/bin/sh', '-c', command], options);
      return { code, output: stdout + stderr };
    },

    async restricted(name, signal) {
      if (!/^[a-zA-Z0-9_-]+$/.test(name))
        throw new DriverError(
          'invalid',
          `restricted command ${JSON.stringify(name.slice(0, 64))}: expected letters, digits, _ and -`,
        );
      const path = join(restricted_dir, name);
      await needOwn(restricted_dir, 'directory');
      await needOwn(path, 'file');
      const limits = { timeout_ms: restricted_timeout_ms, max_output_bytes: restricted_output_bytes };
      const { stdout, stderr } = await runCommand([path], { ...limits, env, signal });
      return stdout + stderr;
    },

    async readPart(path, offset) {
      needAbsolute(path);
      const found = await stat(path).catch(() => null);
      if (found === null || !found.isFile())
        throw new DriverError('not-found', `file ${path} does not exist on this host`);
      if (found.size > max_file_bytes)
        throw new DriverError(
          'invalid',
          `file ${path} has ${found.size} bytes: expected at most ${max_file_bytes} bytes`,
        );
      const file = await open(path, 'r');
      try {
        const buffer = new Uint8Array(Math.min(part_bytes, Math.max(0, found.size - offset)));
        const { bytesRead } = await file.read(buffer, 0, buffer.byteLength, offset);
        const is_last = offset + bytesRead >= found.size;
        const end = is_last ? { mode: found.mode & 0o7777, mtime_s: found.mtimeMs / 1000 } : null;
        if (bytesRead === 0 && !is_last)
          throw new DriverError('failed', `file ${path} changed while it was being read`);
        return { path, offset, bytes: buffer.subarray(0, bytesRead), end };
      } finally {
        await file.close();
      }
    },

    async writePart({ path, offset, bytes, end }) {
      needAbsolute(path);
      // The temporary name is always the same, so that the next copy overwrites whatever an interrupted copy
      // has left.
      const temporary = `${path}.skein-copy`;
      const flags =
        constants.O_WRONLY |
        constants.O_NOFOLLOW |
        constants.O_CREAT |
        (offset === 0 ? constants.O_TRUNC : 0);
      const file = await open(temporary, flags, 0o600);
      try {
        const { size } = await file.stat();
        if (size !== offset)
          throw new DriverError(
            'failed',
            `${temporary} has ${size} bytes, not ${offset}: another copy of the same file may be in progress`,
          );
        const { bytesWritten } = await file.write(bytes, 0, bytes.byteLength, offset);
        // A nearly full disk may accept only some of the bytes. Fail then, so that a truncated file never
        // gets its final name.
        if (bytesWritten < bytes.byteLength)
          throw new DriverError(
            'failed',
            `${temporary}: ${bytesWritten} of ${bytes.byteLength} bytes were written`,
          );
        if (end === null) return;
        await file.chmod(end.mode);
        await file.sync();
      } finally {
        await file.close();
      }
      await utimes(temporary, end.mtime_s, end.mtime_s);
      await rename(temporary, path);
      await syncDirectory(dirname(path));
    },
  };
}
