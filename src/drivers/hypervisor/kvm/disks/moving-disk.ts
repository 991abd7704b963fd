/**
 * The block graph of one disk that moves to a new volume (docs/internals/live-conversion.md). The node that
 * the guest's device uses stays, and only its child changes: from the old volume to a quorum (a QEMU block
 * node that writes to both volumes), and then to one of the volumes. Every function reads its starting point
 * from QEMU, so that another agent can repeat it.
 *
 * A quorum allows no other writer on its children, even while nothing uses it. It therefore reaches each
 * volume through a link node, which points to an empty node whenever the guest uses that volume directly.
 */

import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { relayedNode } from '../destinations/destinations.ts';
import type { GuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import { diskName, diskNode, diskParts, fileName } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { move_filter_prefix } from './mirror-graph.ts';

/** The timeout for QEMU commands that wait for storage. */
export const io_timeout_ms = 60_000;
const poll_ms = 5;
const buffer_bytes = 16 << 20;

type Options = Readonly<Record<string, unknown>>;

export interface MovingDisk {
  readonly guest: GuestSpec;
  readonly index: number;
  readonly target: GuestDisk;
}

export interface CopyJob {
  readonly id: string;
  readonly status: string;
  readonly 'current-progress': number;
  readonly 'total-progress': number;
  readonly error?: string;
}

interface BlockJob extends Pick<CopyJob, 'status' | 'error'> {
  readonly device: string;
  readonly offset: number;
  readonly len: number;
  readonly paused: boolean;
  readonly 'io-status': string;
}

interface NodeStats {
  readonly 'node-name'?: string;
  /** The statistics of the child node. QEMU calls the node below "parent" here. */
  readonly parent?: NodeStats;
}

export function movingDisks({ guest, moves = {} }: GuestRecord): readonly MovingDisk[] {
  return guest.disks.flatMap(({ uuid }, index) => {
    const target = moves[uuid];
    return target === undefined ? [] : [{ guest, index, target }];
  });
}

export const isMirrored = ({ guest, index }: MovingDisk): boolean => guest.disks[index]!.mirror !== undefined;

export function namesOf(moving: MovingDisk) {
  const { guest, index, target } = moving;
  const disk = diskName(guest.disks, index);
  return {
    disk,
    /** The node whose child changes. A mirrored disk has its own for that (moving-mirror.ts). */
    holder: isMirrored(moving) ? `copied-${disk}` : disk,
    files: { old: fileName(guest.disks[index]!, index), new: fileName(target, index) },
    links: { old: `old-${disk}`, new: `new-${disk}` },
    /** The new volume behind the relay (move-destinations.ts). The relay of another move lacks this name. */
    relayed: `to-${disk}-${target.uuid.slice(-12)}`,
    both: `both-${disk}`,
    empty: `empty-${disk}`,
    job: `move-${disk}`,
  };
}

export const withTarget = ({ guest, index, target }: MovingDisk): GuestSpec => ({
  ...guest,
  disks: guest.disks.with(index, target),
});

export const holderNode = (moving: MovingDisk, guest: GuestSpec): Options => ({
  ...diskNode(guest, moving.index),
  'node-name': namesOf(moving).holder,
});

/** For each block node, the name of the node below it. */
export async function graphOf(client: QmpClient): Promise<ReadonlyMap<unknown, string | undefined>> {
  const all = await client.execute('query-blockstats', { 'query-nodes': true }, command_timeout_ms);
  return new Map((all as NodeStats[]).map((node) => [node['node-name'], node.parent?.['node-name']]));
}

/**
 * Returns a job. If an error has stopped it, its status is `stopped`.
 * @param is_ending Whether the job was told to end, in which case it also pauses without an error.
 */
export async function jobOf(
  client: QmpClient,
  name: string,
  is_ending = false,
): Promise<CopyJob | undefined> {
  const jobs = (await client.execute('query-block-jobs', undefined, command_timeout_ms)) as BlockJob[];
  const found = jobs.find(({ device }) => device === name);
  if (found === undefined) return undefined;
  const job = { ...found, id: name, 'current-progress': found.offset, 'total-progress': found.len };
  // Resuming the guest resets `io-status`, but leaves the job paused.
  const is_stopped = found['io-status'] !== 'ok' || (found.paused && !is_ending);
  if (!is_stopped || !['running', 'paused', 'ready', 'standby'].includes(found.status)) return job;
  const error = found['io-status'] === 'nospace' ? 'No space left on device' : 'Input/output error';
  return { ...job, status: 'stopped', error };
}

export const isReady = (job: CopyJob | undefined): boolean =>
  job?.status === 'ready' || job?.status === 'standby';

export const isOver = ({ status }: CopyJob): boolean => status === 'concluded' || status === 'stopped';

export const copyFailure = ({ index }: MovingDisk, job: CopyJob | undefined): DriverError =>
  new DriverError('failed', `cannot copy disk ${index}: ${job?.error ?? 'its copy job has ended too early'}`);

export async function writesBoth(client: QmpClient, moving: MovingDisk): Promise<boolean> {
  const { holder, both } = namesOf(moving);
  return (await graphOf(client)).get(holder) === both;
}

export async function deleteNodes(client: QmpClient, ...names: readonly string[]): Promise<void> {
  const graph = await graphOf(client);
  for (const name of names)
    if (graph.has(name)) await client.execute('blockdev-del', { 'node-name': name }, io_timeout_ms);
}

/**
 * Ends a job, and resolves with its final state, which QEMU keeps. No write of the guest may be in flight,
 * because QEMU 7.2 to 10 frees the job's memory before such a write has finished with it, and can crash.
 * @param force If true, the job is cancelled without copying the remaining data.
 */
export async function concludeJob(
  client: QmpClient,
  moving: MovingDisk,
  force: boolean,
  name: string,
): Promise<CopyJob | undefined> {
  const deadline_ms = steadyMs() + io_timeout_ms;
  let job = await jobOf(client, name);
  let asked: boolean | undefined;
  while (job !== undefined && job.status !== 'concluded') {
    const wanted = force || asked === true || job.status === 'stopped';
    if (asked !== wanted)
      await client
        .execute('block-job-cancel', { device: name, force: wanted }, io_timeout_ms)
        .catch(async (error: unknown) => {
          // QEMU refuses to cancel a job that has just failed.
          const status = (await jobOf(client, name))?.status ?? '';
          if (!['stopped', 'aborting', 'concluded'].includes(status)) throw error;
        });
    asked = wanted;
    if (steadyMs() > deadline_ms)
      throw new DriverError(
        'timeout',
        `the copy of disk ${moving.index} did not end within ${io_timeout_ms / 1000} s`,
      );
    await pause(poll_ms);
    job = await jobOf(client, name, true);
  }
  return job;
}

/** Like {@link concludeJob}, but QEMU forgets the job. */
export async function endJob(
  client: QmpClient,
  moving: MovingDisk,
  force: boolean,
  name = namesOf(moving).job,
): Promise<CopyJob | undefined> {
  const job = await concludeJob(client, moving, force, name);
  if (job !== undefined) await client.execute('job-dismiss', { id: job.id }, command_timeout_ms);
  return job;
}

/**
 * Reopens the nodes atomically: all of them change, or none. QEMU first flushes each node, and reports an
 * error if a flush fails.
 */
export async function reopen(client: QmpClient, ...options: readonly Options[]): Promise<void> {
  await client.execute('blockdev-reopen', { options }, io_timeout_ms);
}

/**
 * Without `unmap` the copy would not be sparse. The node above still decides whether the guest can discard.
 */
export const newFile = (moving: MovingDisk): Options => ({
  ...diskParts(withTarget(moving), moving.index).file,
  'read-only': false,
  discard: 'unmap',
});

const link = ({ target }: MovingDisk, name: string, file: string): Options => ({
  driver: 'raw',
  'node-name': name,
  file,
  'read-only': target.mode === 'ro',
});

async function deleteQuorum(client: QmpClient, moving: MovingDisk): Promise<void> {
  const { both, links, empty } = namesOf(moving);
  await deleteNodes(client, both, links.old, links.new, empty);
}

/** A copy that release 0.3.0 or older has begun writes directly to the new volume. */
async function copyTarget(client: QmpClient, moving: MovingDisk): Promise<Options> {
  const { relayed } = namesOf(moving);
  return (await graphOf(client)).has(relayed) ? relayedNode(client, relayed) : newFile(moving);
}

/**
 * Starts copying the disk to its new volume, unless that is under way or done. If an earlier copy ended
 * without the quorum in place, the guest may have written since, so the copy starts from the beginning.
 */
export async function startCopy(client: QmpClient, moving: MovingDisk, bytes_per_s: number): Promise<void> {
  const { holder, job } = namesOf(moving);
  const earlier = await jobOf(client, job);
  if ((await writesBoth(client, moving)) || (earlier !== undefined && earlier.status !== 'concluded')) return;
  await endJob(client, moving, true);
  await deleteQuorum(client, moving);
  await startJob(client, job, holder, String((await copyTarget(client, moving))['node-name']), bytes_per_s);
}

/** @param speed The limit in bytes per second, or 0. It does not apply to the guest's writes. */
export async function startJob(
  client: QmpClient,
  job: string,
  device: string,
  target: string,
  speed: number,
): Promise<void> {
  // Use write-blocking mode, because a background copy might never catch up with a busy guest.
  const how = { sync: 'full', 'copy-mode': 'write-blocking', 'auto-dismiss': false };
  // An error must not end the job while the guest runs (see `concludeJob`).
  const errors = { 'on-source-error': 'stop', 'on-target-error': 'stop' };
  // QEMU copies a whole buffer and then sleeps, so a low limit needs a small one.
  const buffer = { 'buf-size': Math.min(buffer_bytes, Math.max(speed || buffer_bytes, 1 << 20)) };
  await client.execute(
    'blockdev-mirror',
    {
      'job-id': job,
      device,
      target,
      speed,
      'filter-node-name': move_filter_prefix + job,
      ...how,
      ...errors,
      ...buffer,
    },
    io_timeout_ms,
  );
}

async function sizeOf(client: QmpClient, name: string): Promise<number | undefined> {
  const all = await client.execute('query-named-block-nodes', { flat: true }, command_timeout_ms);
  const nodes = all as {
    readonly 'node-name': string;
    readonly image: { readonly 'virtual-size': number };
  }[];
  return nodes.find((node) => node['node-name'] === name)?.image['virtual-size'];
}

/** Ends the copy job with all data on the new volume. The guest must stay paused until it has its quorum. */
export async function finishCopy(client: QmpClient, moving: MovingDisk): Promise<void> {
  if (await writesBoth(client, moving)) return;
  const before = await jobOf(client, namesOf(moving).job);
  if (!isReady(before)) throw copyFailure(moving, before);
  const ended = await endJob(client, moving, false);
  if (ended === undefined || ended.error !== undefined) throw copyFailure(moving, ended);
  // Reopening flushes the new volume. The copy job does not pass the guest's flushes on, so the copied data
  // is durable only after this.
  await reopen(client, await copyTarget(client, moving));
}

/** Puts a quorum in the place of the job that {@link finishCopy} has ended. */
export async function joinVolumes(client: QmpClient, moving: MovingDisk): Promise<void> {
  if (await writesBoth(client, moving)) return;
  const { disk, files, links, both, empty } = namesOf(moving);
  const quorum = {
    driver: 'quorum',
    children: [links.old, links.new],
    'vote-threshold': 2,
    'read-pattern': 'fifo',
  };
  const nodes = [
    { driver: 'null-co', 'node-name': empty, size: await sizeOf(client, disk) },
    link(moving, links.old, empty),
    link(moving, links.new, files.new),
    { ...quorum, 'node-name': both, 'read-only': moving.target.mode === 'ro' },
  ];
  for (const node of nodes) await client.execute('blockdev-add', node, command_timeout_ms);
  await reopen(
    client,
    { ...holderNode(moving, moving.guest), file: both },
    link(moving, links.old, files.old),
  );
}

/** Leaves the guest on one of the volumes, and closes the other. */
export async function keepOneVolume(
  client: QmpClient,
  moving: MovingDisk,
  keep: 'old' | 'new',
): Promise<void> {
  const { holder, files, links, both, empty } = namesOf(moving);
  await endJob(client, moving, true);
  const child = (await graphOf(client)).get(holder) ?? files[keep];
  const guest = keep === 'new' ? withTarget(moving) : moving.guest;
  if (child === both) await reopen(client, holderNode(moving, guest), link(moving, links[keep], empty));
  else if (child !== files[keep])
    throw new DriverError(
      'failed',
      `disk ${moving.index} does not write to its ${keep} volume, so it cannot keep it`,
    );
  await deleteQuorum(client, moving);
  await deleteNodes(client, keep === 'new' ? files.old : files.new);
}
