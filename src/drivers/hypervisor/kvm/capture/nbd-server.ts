/**
 * Starts and stops the NBD server in QEMU that serves a capture, which is a point-in-time view of a running
 * guest's disks. QEMU has only one NBD server, so in a guest with a TPM the capture shares the server that
 * exports the TPM's disk.
 */

import { chmod, chown, link, lstat, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { hasTpm } from '../firmware/tpm.ts';
import { tpmFiles } from '../firmware/tpm-files.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { dropsPrivileges, instanceId } from '../sandbox/identity.ts';

/**
 * Socket paths have a length limit, so these names are no longer than the longest other socket name in the
 * guest's directory.
 */
export const captureSocket = (files: GuestFiles): string => join(files.directory, 'disks.sock');
const socketDirectory = (files: GuestFiles): string => join(files.directory, 'nbd');

export async function startServer(client: QmpClient, files: GuestFiles, guest: GuestSpec): Promise<void> {
  const directory = socketDirectory(files);
  await mkdir(directory, { mode: 0o700 });
  if (dropsPrivileges(guest)) {
    await chown(directory, 0, instanceId(guest.uuid));
    await chmod(directory, 0o770);
  }
  const path = hasTpm(files) ? tpmFiles(files.directory).disk : join(directory, 'sock');
  const addr = { type: 'unix', data: { path } };
  await client.execute('nbd-server-start', { addr }, command_timeout_ms).catch((error: Error) => {
    if (!hasTpm(files) || !/already running/.test(error.message)) throw error;
  });
  // QEMU could replace its socket with a symbolic link to another guest's socket. Readers therefore use a
  // hard link, which QEMU cannot change.
  await link(path, captureSocket(files));
  if (!(await lstat(captureSocket(files))).isSocket())
    throw new DriverError('failed', `QEMU did not create a socket at ${path}`);
  await chmod(directory, 0o700);
}

export async function stopServer(client: QmpClient, files: GuestFiles): Promise<void> {
  if (!hasTpm(files))
    await client.execute('nbd-server-stop', undefined, command_timeout_ms).catch((error: Error) => {
      if (!/not running/.test(error.message)) throw error;
    });
  await removeServerFiles(files);
}

/** Removes the server's socket files, including those that an earlier process of the guest has left. */
export async function removeServerFiles(files: GuestFiles): Promise<void> {
  await rm(captureSocket(files), { force: true });
  await rm(socketDirectory(files), { recursive: true, force: true });
}
