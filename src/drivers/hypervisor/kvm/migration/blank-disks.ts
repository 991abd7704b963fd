/**
 * Keeps a thin volume thin in a migration. QEMU's mirror job would copy the zeros of a block device, and a
 * thin volume allocates space for them. So the mirror job is paused and only records the guest's writes,
 * while qemu-img copies everything but the zeros. The job then sends what it has recorded, including new
 * zeros.
 *
 * This is correct only if the volume on the target host is "blank", which means that nothing has written to
 * it yet, and if qemu-img has ended before the job resumes. The target host therefore reports a disk as blank
 * only once, and an interrupted copy is never continued.
 */

import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import { outputTail, runCommand } from '../../../process/run-command.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { MigrationEndpoint, MigrationLimits } from '../../types.ts';
import { type GuestFiles, readGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, pause, type Talk } from '../guest-monitor.ts';
import { diskName, escaped, isBlockDevice } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { jobsOf, mirrorName } from './migration-disks.ts';
import { key_user, type ProgressWatch } from './migration-info.ts';

/** Each qemu-img command copies this much, so that one timeout fits disks of every size. */
const window_mib = 1024;
const window_timeout_ms = 300_000;
const pause_timeout_ms = 30_000;
const poll_ms = 20;

export interface BlankDisk {
  /** The name of its block node, and of its export on the target. */
  readonly name: string;
  readonly job: string;
  readonly path: string;
}

interface Copy {
  readonly files: GuestFiles;
  readonly endpoint: MigrationEndpoint;
  readonly limits: MigrationLimits;
  readonly progress: ProgressWatch;
  readonly signal: AbortSignal;
}

const offerFile = (files: GuestFiles): string => join(files.migration_key, 'blank-disks.json');
const unfinishedFile = (files: GuestFiles): string => join(files.migration_key, 'unfinished-copy');

export async function offerBlankDisks(files: GuestFiles, uuids: readonly string[]): Promise<void> {
  await writeFile(offerFile(files), JSON.stringify(uuids));
}

/**
 * Returns the UUIDs of this host's blank disks, and deletes the file that lists them. Only the first caller
 * gets the list, because the source may have written to the disks by the time of a second call.
 */
export async function takeOffer(files: GuestFiles): Promise<Pick<MigrationEndpoint, 'blank_disks'>> {
  if (!existsSync(offerFile(files))) return {};
  const text = await readFile(offerFile(files), 'utf8');
  await rm(offerFile(files));
  // The file is empty if an agent died while it wrote it.
  return text === '' ? {} : { blank_disks: JSON.parse(text) as string[] };
}

/** Returns the disks that {@link fillBlankDisks} must copy. Call it before their mirrors begin. */
export async function claimBlankDisks(
  files: GuestFiles,
  { blank_disks = [] }: MigrationEndpoint,
): Promise<readonly BlankDisk[]> {
  if (existsSync(unfinishedFile(files)))
    throw new DriverError('failed', 'the copy to a thin volume was interrupted; start the migration again');
  const disks = (await readGuestRecord(files))?.guest.disks ?? [];
  const blank = disks.flatMap(({ uuid, path, role }, at) =>
    blank_disks.includes(uuid) && role === undefined && isBlockDevice(path)
      ? [{ name: diskName(disks, at), job: mirrorName(at), path }]
      : [],
  );
  if (blank.length > 0) await writeFile(unfinishedFile(files), '');
  return blank;
}

/** A job reports that it is paused only when it has no write in flight. */
async function pauseMirror(talk: Talk, id: string): Promise<void> {
  await talk((client) => client.execute('job-pause', { id }, command_timeout_ms));
  for (const end_ms = steadyMs() + pause_timeout_ms; steadyMs() < end_ms; await pause(poll_ms)) {
    const status = (await talk(jobsOf)).find((job) => job.id === id)?.status;
    if (status === 'paused' || status === 'standby') return;
  }
  throw new DriverError('failed', `the copy job of a disk did not pause within ${pause_timeout_ms / 1000} s`);
}

async function sizesOf(client: QmpClient, disks: readonly BlankDisk[]): Promise<readonly number[]> {
  const nodes = (await client.execute('query-named-block-nodes', { flat: true }, command_timeout_ms)) as {
    readonly 'node-name': string;
    readonly image: { readonly 'virtual-size': number };
  }[];
  return disks.map(({ name }) => nodes.find((node) => node['node-name'] === name)!.image['virtual-size']);
}

async function copyWindow(copy: Copy, disk: BlankDisk, offset: number, size: number): Promise<void> {
  const { files, endpoint, signal } = copy;
  const mib_s = copy.limits.bandwidth_mib_s;
  const key = `tls-creds-psk,id=key,endpoint=client,username=${key_user},dir=${escaped(files.migration_key)}`;
  const window = `driver=raw,offset=${offset},size=${size}`;
  const server = `file.server.type=inet,file.server.host=${escaped(endpoint.host)},file.server.port=${endpoint.disks_port}`;
  const argv = [
    'qemu-img',
    'convert',
    '--object',
    key,
    '-n',
    '--target-is-zero',
    '-S',
    '64k',
    '-W',
    // Read with `-T none`, because the guest's writes bypass the page cache, which could therefore hold stale
    // data.
    '--force-share',
    '-T',
    'none',
    '-t',
    'writethrough',
    ...(mib_s > 0 ? ['-r', `${mib_s}M`] : []),
    '--image-opts',
    '--target-image-opts',
    `${window},file.driver=host_device,file.filename=${escaped(disk.path)}`,
    `${window},file.driver=nbd,${server},file.export=${disk.name},file.tls-creds=key`,
  ];
  const timeout_ms = window_timeout_ms + (mib_s > 0 ? Math.ceil(window_mib / mib_s) * 1000 : 0);
  const { code, stderr } = await runCommand(argv, { timeout_ms, signal, allow_failure: true });
  if (code !== 0) throw new DriverError('failed', `cannot send a disk: ${outputTail(stderr, 2)}`);
}

/**
 * Copies the existing data of the blank disks with qemu-img. Their mirror jobs must already be running in the
 * mode that sends only the guest's new writes.
 */
export async function fillBlankDisks(talk: Talk, disks: readonly BlankDisk[], copy: Copy): Promise<void> {
  if (disks.length === 0) return;
  const sizes = await talk((client) => sizesOf(client, disks));
  const total_bytes = sizes.reduce((sum, size) => sum + size, 0);
  const window_bytes = window_mib * bytes_per_mib;
  let done_bytes = 0;
  for (const [at, disk] of disks.entries()) {
    await pauseMirror(talk, disk.job);
    for (let offset = 0; offset < sizes[at]!; offset += window_bytes) {
      copy.progress.update(done_bytes, total_bytes - done_bytes);
      const size = Math.min(window_bytes, sizes[at]! - offset);
      await copyWindow(copy, disk, offset, size);
      done_bytes += size;
    }
    await talk((client) => client.execute('job-resume', { id: disk.job }, command_timeout_ms));
  }
  await rm(unfinishedFile(copy.files));
}
