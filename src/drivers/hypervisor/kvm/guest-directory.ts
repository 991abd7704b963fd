/**
 * Where the files of one guest are: its sockets, console log and the record of what was started. A socket's
 * path may have at most 107 bytes on Linux, so that a long name is replaced by its hash; a run directory too
 * long for even that is refused. The record is replaced atomically and synced before the guest starts.
 */
import { createHash } from 'node:crypto';
import { copyFile, mkdir, open, readFile, rename, rm, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDirectory } from '../../process/durable-file.ts';
import { DriverError } from '../../types.ts';
import type { GuestDisk, GuestSpec } from '../types.ts';
import { tpmFiles } from './firmware/tpm-files.ts';
import { forgetLeftRunning } from './resumed-marker.ts';
import { followRecord, removeSandbox } from './sandbox/sandbox.ts';

export interface GuestFiles {
  readonly directory: string;
  readonly qmp: string;
  /** A second monitor, and what this process has answered on it (reset.ts). */
  readonly reset_qmp: string;
  readonly reset_log: string;
  /** A third monitor, only for statistics. Guests that an older release has started lack it. */
  readonly stats_qmp: string;
  readonly serial: string;
  /**
   * VNC for the web interface. Guests without a graphics card, and those that an older release has started,
   * lack it.
   */
  readonly screen: string;
  readonly guest_agent: string;
  /** Of VNC or SPICE, as QEMU takes it. */
  readonly password: string;
  /** Working directory of a QEMU that is confined or sandboxed; there for no other. */
  readonly jail: string;
  readonly console_log: string;
  readonly qemu_log: string;
  readonly record: string;
  /** Directory of the key of a migration, there while one is under way. */
  readonly migration_key: string;
}

export interface GuestRecord {
  readonly version: 1;
  readonly guest: GuestSpec;
  /** Started with its CPUs stopped on purpose. */
  readonly paused: boolean;
  /** Started to be sent its state by another host. */
  readonly incoming?: true;
  readonly accel: 'kvm' | 'tcg';
  /**
   * Its disks turn FUA writes into flushes (disks/emulated-fua.ts). Releases up to 0.2.0 start guests without
   * that.
   */
  readonly emulates_fua?: boolean;
  /** Its user, if that is from the pool. */
  readonly uid?: number;
  /** uuids of disks and NICs that the guest was told to let go of, and has not. */
  readonly asked?: readonly string[];
  /**
   * QEMU may have other vCPUs or memory than `guest` says. `releasing`: the index of a vCPU that the guest
   * was asked for.
   */
  readonly resizing?: { readonly releasing?: number };
  /** The volumes that its disks are moving to, by the uuid of each old disk. */
  readonly moves?: Readonly<Record<string, GuestDisk>>;
  /** QEMU may have parts of a capture of its disks, with these scratch files. */
  readonly capture?: { readonly scratch: readonly string[] };
  /** The guest uses only its secondary replicas on this node, or is being moved to them. */
  readonly switched_to?: string;
}

export const record_name = 'spec.json';
const max_socket_path_bytes = 107;
const max_console_log_bytes = 4 << 20;

/** Refuses anything that is not a host-name-like name, so that no name can lead out of the run directory. */
export function checkGuestName(name: string): void {
  if (!/^[A-Za-z0-9_][A-Za-z0-9._-]{0,252}$/.test(name)) {
    throw new DriverError(
      'invalid',
      `instance name ${JSON.stringify(name)}: expected letters, digits, ".", "_" and "-"`,
    );
  }
}

/** The files of guest `name` under `run_dir`. Throws `invalid` when no path short enough exists. */
export function guestFiles(run_dir: string, name: string): GuestFiles {
  checkGuestName(name);
  const hashed = `h-${createHash('sha256').update(name).digest('hex').slice(0, 16)}`;
  const fits = (leaf: string): boolean =>
    Buffer.byteLength(join(run_dir, leaf, 'serial.sock')) <= max_socket_path_bytes;
  const leaf = fits(name) && !name.startsWith('h-') ? name : hashed;
  if (!fits(leaf)) {
    const length = Buffer.byteLength(join(run_dir, leaf, 'serial.sock'));
    const message = `run directory "${run_dir}" is too long: a socket path in it has ${length} bytes, expected at most ${max_socket_path_bytes}`;
    throw new DriverError('invalid', message, 'choose a shorter run directory');
  }
  const directory = join(run_dir, leaf);
  return {
    directory,
    qmp: join(directory, 'qmp.sock'),
    reset_qmp: join(directory, 'reset.sock'),
    reset_log: join(directory, 'reset.log'),
    stats_qmp: join(directory, 'stats.sock'),
    serial: join(directory, 'serial.sock'),
    screen: join(directory, 'screen.sock'),
    guest_agent: join(directory, 'qga.sock'),
    password: join(directory, 'password'),
    jail: join(directory, 'jail'),
    console_log: join(directory, 'console.log'),
    qemu_log: join(directory, 'qemu.log'),
    record: join(directory, record_name),
    migration_key: join(directory, 'migration-key'),
  };
}

/**
 * Makes the directory and records what is about to be started there, on disk. A sandboxed guest that is
 * running first gets access to the paths in this record, and loses access to those that are no longer in it.
 */
export async function writeGuestRecord(files: GuestFiles, record: GuestRecord): Promise<void> {
  await mkdir(files.directory, { recursive: true, mode: 0o700 });
  await followRecord(files, record);
  const temporary = `${files.record}.new`;
  const handle = await open(temporary, 'w', 0o600);
  try {
    await handle.writeFile(`${JSON.stringify(record)}\n`);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await rename(temporary, files.record);
  await syncDirectory(files.directory);
}

/** null when there is none, or when it cannot be understood (the process itself is what counts). */
export async function readGuestRecord(files: Pick<GuestFiles, 'record'>): Promise<GuestRecord | null> {
  let text: string;
  try {
    text = await readFile(files.record, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  try {
    const record = JSON.parse(text) as GuestRecord;
    return record.version === 1 && typeof record.guest?.name === 'string' ? record : null;
  } catch {
    // Not JSON: written by nobody we know. Whoever asks treats it as missing.
    return null;
  }
}

/** Sockets of a process that is gone would make the next one fail to listen. Its sandbox goes with them. */
export async function removeSockets(files: GuestFiles): Promise<void> {
  await removeSandbox(files);
  forgetLeftRunning(files.qmp);
  // It also has a working copy of the TPM's keys.
  await rm(tpmFiles(files.directory).directory, { recursive: true, force: true });
  await Promise.all(
    [files.qmp, files.reset_qmp, files.stats_qmp, files.serial, files.screen, files.guest_agent].map((path) =>
      rm(path, { force: true }),
    ),
  );
}

/**
 * Keeps the console history bounded while the guest writes on: beyond 4 MiB it is moved to `console.log.1`.
 * QEMU appends (O_APPEND), so that cutting the file beneath it is safe; what it writes during the copy may be
 * lost.
 */
export async function boundConsoleLog(files: GuestFiles): Promise<void> {
  try {
    if ((await stat(files.console_log)).size <= max_console_log_bytes) return;
    await copyFile(files.console_log, `${files.console_log}.1`);
    await truncate(files.console_log, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

/** @throws DriverError `not-found` */
export async function needGuestRecord(files: GuestFiles): Promise<GuestRecord> {
  const record = await readGuestRecord(files);
  if (record === null)
    throw new DriverError('not-found', `the guest's runtime record is missing from ${files.directory}`);
  return record;
}
