/**
 * The files in a guest's runtime directory: its sockets, its console log, and the record of what was started.
 * A socket path may have at most 107 bytes on Linux, so a long guest name is replaced by its hash. A run
 * directory that is too long even for the hash is refused. The record is replaced atomically, and is synced
 * before the guest starts.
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
  /**
   * The socket of a second monitor, which is used for resets. `reset_log` is the log of this QEMU process's
   * answers on it (reset.ts).
   */
  readonly reset_qmp: string;
  readonly reset_log: string;
  /**
   * The socket of a third monitor, which is used only for statistics. Guests that an older release has
   * started lack it.
   */
  readonly stats_qmp: string;
  readonly serial: string;
  /**
   * The socket of the VNC display for the web interface. Guests without a graphics card, and those that an
   * older release has started, lack it.
   */
  readonly screen: string;
  readonly guest_agent: string;
  /** The file with the password for VNC or SPICE, in the format that QEMU reads. */
  readonly password: string;
  /** The working directory of a confined or sandboxed QEMU. It does not exist for other guests. */
  readonly jail: string;
  readonly console_log: string;
  readonly qemu_log: string;
  readonly record: string;
  /**
   * The directory with the key that encrypts a live migration. It exists only while a migration is under way.
   */
  readonly migration_key: string;
}

export interface GuestRecord {
  readonly version: 1;
  readonly guest: GuestSpec;
  /** True if the guest was deliberately started with its CPUs stopped. */
  readonly paused: boolean;
  /** True if this QEMU was started as the target of a migration from another host. */
  readonly incoming?: true;
  readonly accel: 'kvm' | 'tcg';
  /**
   * True if QEMU turns FUA (force unit access) writes to the guest's disks into a write and a flush
   * (disks/emulated-fua.ts). Releases up to 0.2.0 start guests without that.
   */
  readonly emulates_fua?: boolean;
  /** The UID under which QEMU runs, if it is from the UID pool. */
  readonly uid?: number;
  /**
   * The UUIDs of the disks and NICs that the guest was asked to release for an unplug, and has not released
   * yet.
   */
  readonly asked?: readonly string[];
  /**
   * Present during a resize, when QEMU's vCPUs or memory may differ from what `guest` says. `releasing` is
   * the index of a vCPU that the guest was asked to release.
   */
  readonly resizing?: { readonly releasing?: number };
  /** The volumes that its disks are moving to, by the uuid of each old disk. */
  readonly moves?: Readonly<Record<string, GuestDisk>>;
  /**
   * Present while the mirror jobs of moved disks are replaced. The guest must not run, because its writes
   * would miss a replica that counts as in sync. It lists the new disks whose replicas are identical.
   */
  readonly unmirrored?: { readonly even: readonly string[] };
  /**
   * Present if QEMU may hold parts of a capture, which is a point-in-time view of the guest's disks, as used
   * for a backup. It lists the scratch files that QEMU has opened itself, as it did up to release 0.3.0.
   */
  readonly capture?: { readonly scratch: readonly string[] };
  /**
   * The node that holds the guest's secondary replicas, if the guest now uses only those replicas or is being
   * switched to them.
   */
  readonly switched_to?: string;
}

export const record_name = 'spec.json';
/** The list that disks/later-errors.ts keeps for one QEMU process. */
export const failed_devices_name = 'failed-devices';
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

/**
 * Returns the paths of the files of guest `name` under `run_dir`. Throws `invalid` if the socket paths would
 * be too long.
 */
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
 * Creates the guest's directory and durably writes its record. If the guest is running in a sandbox, it is
 * first given access to the paths in this record, and loses access to the paths that are no longer in it.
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

/**
 * Returns the guest's record, or null if it is missing or cannot be parsed. Null does not mean that the guest
 * is stopped, because only its process decides that.
 */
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
    // The file is not JSON, so Skein did not write it. Treat it as missing.
    return null;
  }
}

/**
 * Removes the sockets and the sandbox of a process that has ended. Stale sockets would make the next process
 * fail to listen.
 */
export async function removeSockets(files: GuestFiles): Promise<void> {
  await removeSandbox(files);
  forgetLeftRunning(files.qmp);
  await rm(join(files.directory, failed_devices_name), { force: true });
  // Besides sockets, the TPM's directory holds a working copy of the TPM's keys.
  await rm(tpmFiles(files.directory).directory, { recursive: true, force: true });
  await Promise.all(
    [files.qmp, files.reset_qmp, files.stats_qmp, files.serial, files.screen, files.guest_agent].map((path) =>
      rm(path, { force: true }),
    ),
  );
}

/**
 * Limits the size of the console log while the guest keeps writing. Above 4 MiB, the contents are moved to
 * `console.log.1`. QEMU appends (O_APPEND), so it is safe to truncate the open file. Output that is written
 * during the copy may be lost.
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

/**
 * Returns the guest's record.
 * @throws DriverError `not-found` if the record is missing or cannot be parsed
 */
export async function needGuestRecord(files: GuestFiles): Promise<GuestRecord> {
  const record = await readGuestRecord(files);
  if (record === null)
    throw new DriverError('not-found', `the guest's runtime record is missing from ${files.directory}`);
  return record;
}

/** Call it before a guest is resumed. See {@link GuestRecord.unmirrored}. */
export function needMirrors(record: GuestRecord | null): void {
  if (record?.unmirrored)
    throw new DriverError('failed', `cannot resume ${record.guest.name} before its moved disks are mirrored`);
}
