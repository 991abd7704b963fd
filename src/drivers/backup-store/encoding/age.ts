/**
 * Encrypts small texts with the program age. Anybody who knows the public key can write an age file, so the
 * first line of the plain text is an HMAC of the rest and of the file's path, which needs the secret key.
 */

import { createHmac, hkdfSync, randomUUID, timingSafeEqual } from 'node:crypto';
import { closeSync, openSync, readlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { findProgram } from '../../process/program-path.ts';
import { type CommandResult, runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';

const timeout_ms = 30_000;
const mac_line_bytes = 65;

export async function needProgram(name: 'age' | 'zstd'): Promise<string> {
  const path = await findProgram(name);
  if (path !== null) return path;
  throw new DriverError(
    'missing-program',
    `this backup target needs the program ${name}`,
    `apt install ${name}`,
  );
}

/**
 * Writes the key to a file, because age reads keys only from files, and returns its descriptor. The file is
 * in memory and is unlinked, so it cannot outlive the process.
 */
export function openKeyFile(key: string): number {
  const name = `/dev/shm/skein-${randomUUID()}`;
  const fd = openSync(name, 'wx', 0o600);
  try {
    unlinkSync(name);
    writeFileSync(fd, `${key}\n`);
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/** Returns only the first line of an error, because age follows each error with a request to report it. */
export const firstLine = (stderr: string): string => stderr.trim().split('\n')[0]!.slice(0, 300);

async function runAge(key: string, args: readonly string[], input: string): Promise<CommandResult> {
  const program = await needProgram('age');
  const options = {
    timeout_ms,
    input,
    allow_failure: true,
    max_output_bytes: 2 * Buffer.byteLength(input) + 4_096,
  };
  const fd = openKeyFile(key);
  const path = `/proc/${readlinkSync('/proc/self')}/fd/${fd}`;
  return runCommand([program, ...args, '-i', path], options).finally(() => closeSync(fd));
}

function macLine(key: string, path: string, text: string): string {
  const mac_key = Buffer.from(hkdfSync('sha256', key, '', 'skein-backup-text-1', 32));
  return `${createHmac('sha256', mac_key).update(`${path}\n`).update(text).digest('hex')}\n`;
}

export async function encryptText(key: string, path: string, text: string): Promise<string> {
  const { code, stdout, stderr } = await runAge(key, ['-e', '-a'], macLine(key, path, text) + text);
  if (code === 0) return stdout;
  const why = /malformed secret key/.test(stderr) ? 'the key is mistyped or damaged' : firstLine(stderr);
  throw new DriverError('failed', `cannot encrypt: ${why}`);
}

/** Decrypts a text. Returns null unless the file was written to this path with this key. */
export async function decryptText(key: string, path: string, encrypted: string): Promise<string | null> {
  const { code, stdout } = await runAge(key, ['-d'], encrypted);
  const [mac, text] = [Buffer.from(stdout.slice(0, mac_line_bytes)), stdout.slice(mac_line_bytes)];
  if (code !== 0 || mac.length !== mac_line_bytes) return null;
  return timingSafeEqual(mac, Buffer.from(macLine(key, path, text))) ? text : null;
}
