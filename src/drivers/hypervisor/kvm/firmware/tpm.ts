/**
 * Starts a guest's TPM from its state disk, and lets the relay (tpm-relay.ts) write that disk through QEMU.
 */

import { existsSync } from 'node:fs';
import { chown, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { launch_marker } from '../../../process/launch-marker.ts';
import { requireProgram } from '../../../process/program-path.ts';
import { runCommand } from '../../../process/run-command.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import type { GuestFiles, GuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import { diskParts } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import type { Grant } from '../sandbox/grants.ts';
import type { SandboxUser } from '../sandbox/identity.ts';
import { tpmFiles } from './tpm-files.ts';
import { newestState, tpm_store_bytes } from './tpm-store.ts';

const read_timeout_ms = 60_000;
/** How long to wait for a running TPM command to end. Generating an RSA key can take seconds. */
const idle_timeout_ms = 5_000;
const idle_poll_ms = 5;

const from_source = import.meta.url.endsWith('.ts');
const beside = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
/** The path of the relay program. In a build, its bundle is in the same directory as the agent's bundle. */
const relay_program = beside(from_source ? './tpm-relay.ts' : './tpm-relay.cjs');

/** Returns the paths that QEMU's sandbox must be able to read to run the relay: Node and the relay's code. */
export function tpmGrants({ hvparams }: GuestSpec): readonly Grant[] {
  const code = from_source ? resolve(beside('../../../..')) : relay_program;
  return hvparams['tpm'] === true ? [process.execPath, code].map((path) => ({ path, access: 'read' })) : [];
}

/**
 * A shell script that starts the relay and then executes QEMU. The relay is thus QEMU's child, is in its
 * cgroup, and dies with it. The script's first line is a marker that makes the keeper, the supervisor that
 * starts guests, wait until the shell has executed QEMU.
 */
const launch_script = `${launch_marker}setpriv --pdeathsig KILL -- /bin/sh -c '[ "$PPID" = "$0" ] && exec "$@"' $$ "$1" "$2" "$3" "$4" &
shift 4
exec "$@"`;

/** Whether the running guest was started with a TPM. */
export const hasTpm = (files: GuestFiles): boolean => existsSync(tpmFiles(files.directory).directory);

/** Reads the disk with QEMU's options, which bypass the page cache on shared storage. */
async function readState(guest: GuestSpec, files: GuestFiles): Promise<Buffer | undefined> {
  const { file } = diskParts(
    guest,
    guest.disks.findIndex(({ role }) => role === 'tpm'),
  );
  const source = { driver: 'raw', size: tpm_store_bytes, file: { ...file, 'read-only': true } };
  const copy = join(tpmFiles(files.directory).directory, 'copy');
  const argv = [await requireProgram('qemu-img'), 'convert', '-U', `json:${JSON.stringify(source)}`, copy];
  await runCommand(argv, { timeout_ms: read_timeout_ms });
  const store = await readFile(copy);
  await rm(copy);
  try {
    return newestState(store)?.state;
  } catch (error) {
    const hint = `restore a backup, or delete the TPM: skein instance modify -H tpm=false --disk tpm-state:remove ${guest.name}`;
    throw new DriverError('failed', (error as Error).message, hint);
  }
}

/**
 * Creates the TPM's directory with the saved state, and resolves with the arguments that go before QEMU's
 * command line.
 */
export async function prepareTpm(
  { guest, incoming }: GuestRecord,
  files: GuestFiles,
  user: SandboxUser | null,
): Promise<readonly string[]> {
  const tpm = tpmFiles(files.directory);
  if (guest.hvparams['tpm'] !== true) return [];
  await mkdir(tpm.directory, { mode: 0o700 });
  // A migration brings the state with it.
  const state = incoming ? undefined : await readState(guest, files);
  if (state !== undefined) await writeFile(tpm.state, state, { mode: 0o600 });
  if (user && state !== undefined) await chown(tpm.state, user.uid, user.gid);
  if (user) await chown(tpm.directory, user.uid, user.gid);
  const relay = [process.execPath, relay_program, files.directory, await requireProgram('swtpm')];
  return ['/bin/sh', '-c', launch_script, 'skein-tpm', ...relay];
}

async function isExported(client: QmpClient): Promise<boolean> {
  const exports = (await client.execute('query-block-exports', undefined, command_timeout_ms)) as {
    id: string;
  }[];
  return exports.some(({ id }) => id === 'tpm');
}

/** Lets the relay write the state disk. It is safe to repeat. */
export async function exportTpmDisk(client: QmpClient, files: GuestFiles): Promise<void> {
  if (!hasTpm(files) || (await isExported(client))) return;
  const addr = { type: 'unix', data: { path: tpmFiles(files.directory).disk } };
  await client.execute('nbd-server-start', { addr }, command_timeout_ms).catch((error: Error) => {
    if (!/already running/.test(error.message)) throw error;
  });
  const nodes = (await client.execute('query-named-block-nodes', { flat: true }, command_timeout_ms)) as {
    'node-name': string;
  }[];
  // Export the topmost node that exists, because a write below the mirror's filter would not be replicated. A
  // mirror job that starts later moves the export onto its filter. After a switch to the secondary replica,
  // only `replica-tpm` is left.
  const node = ['filter-tpm', 'disk-tpm', 'replica-tpm'].find((name) =>
    nodes.some((each) => each['node-name'] === name),
  );
  const wanted = { type: 'nbd', id: 'tpm', 'node-name': node, name: '', writable: true };
  await client.execute('block-export-add', wanted, command_timeout_ms);
}

/**
 * Stops exporting the TPM's disk, for a guest that is paused at the end of a migration. QEMU cannot hand over
 * a disk that it exports.
 */
export async function unexportTpmDisk(client: QmpClient, files: GuestFiles): Promise<void> {
  if (!hasTpm(files) || !(await isExported(client))) return;
  const deadline_ms = steadyMs() + idle_timeout_ms;
  // Wait for a running TPM command. If it takes longer than the timeout, it fails in the guest, so no unsaved
  // change is acknowledged.
  while (existsSync(tpmFiles(files.directory).busy) && steadyMs() < deadline_ms) await pause(idle_poll_ms);
  await client.execute('nbd-server-stop', undefined, command_timeout_ms);
}
