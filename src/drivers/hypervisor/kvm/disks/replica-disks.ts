/**
 * Starts, inspects and ends the mirror jobs of a guest's disks. Every write goes to the local replica and to
 * an NBD export on a Unix socket, and is acknowledged when both have it (docs/internals/mirror.md). That
 * export belongs to the disk gate, which sits between QEMU and the network and decides what happens when a
 * replica does not answer. QEMU itself waits without a timeout. If the gate answers with an error, QEMU stops
 * the mirror job and records which blocks differ.
 *
 * A job must never be reported as `in-sync` if it received an error, has data left to copy, or has requests
 * in flight.
 */

import type { MirrorJob } from '../../../mirror/types.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { command_timeout_ms, pause, queryStatus } from '../guest-monitor.ts';
import { diskName, diskNode } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { pausingDisks } from './error-pause.ts';
import { flushFilterName, removeFlushFilter } from './flush-filter.ts';
import { io_error } from './full-disks.ts';
import { type BlockNode, jobName, MirrorGraph, move_filter_prefix } from './mirror-graph.ts';
import type { MirrorSupport } from './mirror-probe.ts';

const end_timeout_ms = 5_000;
const stop_timeout_ms = 2_000;
const settle_timeout_ms = 500;
const progress_timeout_ms = 1_000;
const poll_ms = 20;

interface BlockJob {
  readonly device: string;
  readonly status: string;
  readonly paused: boolean;
  readonly 'io-status': string;
  readonly offset: number;
  readonly len: number;
}

interface DeviceStats {
  /**
   * The device's path in QEMU. It ends with the device's ID, which for some devices is followed by one more
   * component.
   */
  readonly qdev?: string;
  readonly stats: {
    readonly failed_rd_operations: number;
    readonly failed_wr_operations: number;
    readonly failed_flush_operations: number;
    readonly failed_unmap_operations: number;
  };
}

const isMirrored = (disk: GuestDisk): boolean => disk.mirror !== undefined && disk.mode === 'rw';

export async function jobsOf(client: QmpClient): Promise<readonly BlockJob[]> {
  return (await client.execute('query-block-jobs', undefined, command_timeout_ms)) as BlockJob[];
}

export async function nodesOf(client: QmpClient): Promise<readonly BlockNode[]> {
  const all = await client.execute('query-named-block-nodes', { flat: true }, command_timeout_ms);
  return all as BlockNode[];
}

/**
 * Returns the UUIDs of the mirrored disks that have returned an error to the guest. Such an error comes from
 * the local replica, because errors of the secondary never reach the guest.
 */
export async function failedDisks(
  client: QmpClient,
  disks: readonly GuestDisk[],
  timeout_ms: number,
): Promise<readonly string[]> {
  if (!disks.some(isMirrored)) return [];
  const all = (await client.execute('query-blockstats', undefined, timeout_ms)) as DeviceStats[];
  const names = new Set(
    all.flatMap(({ qdev = '', stats }) => {
      const { failed_rd_operations, failed_wr_operations, failed_flush_operations, failed_unmap_operations } =
        stats;
      const name = /(?:^|\/)dev-(disk\d+)(?:\/|$)/.exec(qdev)?.[1];
      const failed =
        failed_rd_operations + failed_wr_operations + failed_flush_operations + failed_unmap_operations;
      return name === undefined || failed === 0 ? [] : [name];
    }),
  );
  // Skip the disks that pause on errors, because SCSI disks also count a request as failed if it only paused
  // the guest.
  return disks.flatMap((disk, index) =>
    isMirrored(disk) && !disk.pauses_on_error && names.has(diskName(disks, index)) ? [disk.uuid] : [],
  );
}

/**
 * Starts the mirror jobs that the guest does not have yet. The disk gate must be answering.
 * @param support What the probe has found. The default is for tools that run a QEMU which is known to pass
 * it.
 */
export async function beginReplicas(
  client: QmpClient,
  disks: readonly GuestDisk[],
  support: MirrorSupport = { flushes: true, discards: null },
): Promise<void> {
  if (!disks.some(isMirrored)) return;
  const begun = new Set((await jobsOf(client)).map(({ device }) => device));
  const nodes = await nodesOf(client);
  for (const [index, disk] of disks.entries()) {
    if (!isMirrored(disk)) continue;
    const graph = new MirrorGraph(disks, index, nodes);
    if (begun.has(graph.job)) {
      await graph.finishStart(client);
      continue;
    }
    // The target of an earlier job may have `discard=unmap`, with which no job may start.
    if (graph.has_leftovers) await dropReplica(client, disks, disk.uuid);
    await graph.start(client, support);
  }
}

/**
 * Returns the disks as they must be recorded for a guest that may have run. The flag `even` is cleared on all
 * of them, so that no mirror job that starts later assumes that the two replicas are identical.
 * @param uuid The disk whose mirror job restarts. Its mirror is recorded with `epoch`, the current value of
 * the disk's version counter.
 */
export function withRenewed(disks: readonly GuestDisk[], uuid = '', epoch = 0): readonly GuestDisk[] {
  return disks.map((disk) => {
    if (disk.mirror === undefined) return disk;
    const changes = disk.uuid === uuid ? { epoch, even: false } : { even: false };
    return { ...disk, mirror: { ...disk.mirror, ...changes } };
  });
}

/**
 * Lists the block jobs right after draining the disks. An empty transaction does the draining, because QEMU
 * completes all disk requests before a transaction. The query is sent without waiting, so it usually runs
 * before the guest's next write reaches the mirror. If it does not, the job is merely reported as busy.
 */
async function drainedJobsOf(client: QmpClient): Promise<readonly BlockJob[]> {
  const drained = client.execute('transaction', { actions: [] }, command_timeout_ms);
  return (await Promise.all([drained, jobsOf(client)]))[1];
}

/**
 * Returns the state of the mirror job of each mirrored disk. Without `drain`, QEMU answers at once even while
 * the disks stall.
 */
export async function replicasOf(
  client: QmpClient,
  disks: readonly GuestDisk[],
  drain = false,
): Promise<readonly MirrorJob[]> {
  if (!disks.some(isMirrored)) return [];
  const jobs = await (drain ? drainedJobsOf(client) : jobsOf(client));
  const nodes = await nodesOf(client);
  const jobs_after = await jobsOf(client);
  const failed = [
    ...(await failedDisks(client, disks, command_timeout_ms)),
    ...(await pausingDisks(client, disks)),
  ];
  const has = (name: string): boolean => nodes.some((node) => node['node-name'] === name);
  return disks.flatMap((disk, index): readonly MirrorJob[] => {
    if (!isMirrored(disk)) return [];
    const job = jobs.find(({ device }) => device === jobName(disks, index));
    const image = nodes.find((node) => node['node-name'] === diskName(disks, index))?.image;
    const { frees } = new MirrorGraph(disks, index, nodes);
    const base = {
      disk: disk.uuid,
      ...(image && !disk.role && { size_bytes: image['virtual-size'] }),
      ...(image?.['actual-size'] && { allocated_bytes: image['actual-size'] }),
      ...(frees && { frees }),
      ...(disk.mirror?.flush_socket && { forwards_flushes: true as const }),
      ...(disk.pauses_on_error && { pauses_on_error: true as const }),
    };
    // After its local replica has failed, a guest is switched to the secondary replica (switch-replicas.ts),
    // and writes to it directly, without a mirror job.
    if (job === undefined && has(jobName(disks, index)) && !has(diskName(disks, index)))
      return [{ ...base, state: 'in-sync', left_bytes: 0, since: 0, own_failed: true }];
    if (job === undefined) return [{ ...base, state: 'none', left_bytes: 0, since: 0 }];
    const left_bytes = dirtyBytes(nodes, diskName(disks, index));
    if (left_bytes === undefined) {
      // A job that is ending, or has ended since it was listed, has released its bitmap.
      if (!jobs_after.some((each) => each.device === job.device && isCopying(each)))
        return [{ ...base, state: 'none', left_bytes: 0, since: 0 }];
      throw new DriverError(
        'unsupported',
        `QEMU reports no dirty bitmap for the mirror of disk ${index}, so it is unknown whether the replicas are in sync`,
        'this version of QEMU may need a newer version of Skein',
      );
    }
    const since = disk.mirror?.epoch ?? 0;
    const own = failed.includes(disk.uuid) ? ({ own_failed: true } as const) : {};
    return [{ ...base, state: stateOf(job, left_bytes), left_bytes, since, ...own }];
  });
}

const isCopying = ({ status }: BlockJob): boolean =>
  !['waiting', 'pending', 'aborting', 'concluded', 'null'].includes(status);

/**
 * How much of a disk its mirror has yet to copy; undefined if QEMU does not say. The mirror's bitmap has no
 * name. Before QEMU 8.2 it is on the job's source node, since then on the job's filter node, which reports
 * the file of the node below it.
 */
function dirtyBytes(nodes: readonly BlockNode[], disk_node: string): number | undefined {
  const named = (name: string): BlockNode | undefined => nodes.find((node) => node['node-name'] === name);
  const disk = named(flushFilterName(disk_node)) ?? named(disk_node);
  if (disk === undefined) return undefined;
  const filters = nodes
    .filter(({ drv, file }) => drv === 'mirror_top' && file === disk.file)
    .filter((node) => !node['node-name'].startsWith(move_filter_prefix));
  const counts = [disk, ...filters]
    .flatMap((node) => node['dirty-bitmaps'] ?? [])
    .flatMap(({ name, count }) => (name ? [] : [count]));
  return counts.length === 0 ? undefined : Math.max(...counts);
}

function stateOf(job: BlockJob, left_bytes: number): MirrorJob['state'] {
  // `cont` resets the io-status of a job that is still in standby, so check whether the job is paused
  // instead.
  if (job.paused || job.status === 'standby' || job.status === 'paused') return 'stopped';
  const even = job.status === 'ready' && job['io-status'] === 'ok' && job.offset === job.len;
  return even && left_bytes === 0 ? 'in-sync' : 'copying';
}

/**
 * Whether every replica is idle or completes a write soon. A busy guest has writes in flight at almost any
 * moment.
 */
async function replicasAnswer(client: QmpClient): Promise<boolean> {
  const deadline_ms = steadyMs() + progress_timeout_ms;
  let waiting = (await jobsOf(client)).filter(({ offset, len }) => offset !== len);
  while (waiting.length > 0 && steadyMs() < deadline_ms) {
    await pause(poll_ms);
    const now = await jobsOf(client);
    waiting = waiting.filter(({ device, offset }) =>
      now.some((job) => job.device === device && job.offset === offset && job.len !== offset),
    );
  }
  return waiting.length === 0;
}

/**
 * Pauses a guest, flushes its disks and reports on its replicas. Unless all are in sync, it reports only the
 * disks whose local replicas have failed. A guest with a stalled write is not paused, because the pause would
 * block all of QEMU until that write completes.
 */
export async function pauseAndReport(
  client: QmpClient,
  guest: Pick<GuestSpec, 'hvparams' | 'disks'>,
): Promise<readonly MirrorJob[]> {
  const even = async (): Promise<readonly MirrorJob[]> => {
    const jobs = await replicasOf(client, guest.disks);
    const same = jobs.every(({ state, own_failed }) => state === 'in-sync' && !own_failed);
    return same ? jobs : jobs.filter(({ own_failed }) => own_failed);
  };
  const before = await replicasOf(client, guest.disks);
  const failed = before.filter(({ own_failed }) => own_failed);
  if (before.length === 0 || failed.length > 0) return failed;
  if (before.some(({ state }) => state === 'none' || state === 'stopped')) return [];
  if (before.some(({ state }) => state === 'copying') && !(await replicasAnswer(client))) return [];
  await client.execute('stop', undefined, stop_timeout_ms);
  // A write that failed, for example for lack of space, is waiting for a retry. It is unknown how much of it
  // was written.
  if ((await queryStatus(client, command_timeout_ms)) === io_error) return [];
  const flushed = await flush(client, guest);
  // QEMU does not say which disk's flush failed, so all are reported as failed.
  if (flushed === 'failed') return before.map((job) => ({ ...job, own_failed: true }));
  if (flushed === 'unknown') return [];
  const deadline_ms = steadyMs() + settle_timeout_ms;
  for (;;) {
    const jobs = await even();
    if (jobs.length > 0 || steadyMs() > deadline_ms) return jobs;
    await pause(poll_ms);
  }
}

/**
 * Flushes the local replicas of a paused guest, and returns whether they are on stable storage. `stop`
 * flushes them too, but does not report the result. Reopening a node with unchanged options flushes it and
 * does report a failure. (`qemu-io` with `flush` reports only to QEMU's log.) Secondary replicas need no such
 * check: `stop` waits until they are synced, unless they are marked as out of sync first.
 */
async function flush(
  client: QmpClient,
  guest: Pick<GuestSpec, 'hvparams' | 'disks'>,
): Promise<'done' | 'failed' | 'unknown'> {
  const options = guest.disks.flatMap((disk, index) => (isMirrored(disk) ? [diskNode(guest, index)] : []));
  try {
    await client.execute('blockdev-reopen', { options }, command_timeout_ms);
    return 'done';
  } catch (error) {
    if (error instanceof DriverError) return error.message.includes('Error flushing') ? 'failed' : 'unknown';
    throw error;
  }
}

/**
 * Resumes a mirror job that stopped after an error, and sets its speed limit. The limit does not slow down
 * the guest's own writes.
 * @param bytes_per_s The speed limit, or 0 for no limit.
 */
export async function resumeReplica(
  client: QmpClient,
  disks: readonly GuestDisk[],
  uuid: string,
  bytes_per_s: number,
): Promise<void> {
  const index = disks.findIndex((disk) => disk.uuid === uuid && isMirrored(disk));
  if (index < 0) throw new DriverError('not-found', `the guest has no mirrored disk ${uuid}`);
  const [job] = (await replicasOf(client, disks)).filter(({ disk }) => disk === uuid);
  if (job === undefined || job.state === 'none') return;
  const limit = { device: jobName(disks, index), speed: bytes_per_s };
  await client.execute('block-job-set-speed', limit, command_timeout_ms);
  if (job.state !== 'stopped') return;
  await client.execute('block-job-resume', { device: jobName(disks, index) }, command_timeout_ms);
}

/**
 * Cancels a disk's mirror job and removes its nodes, so that {@link beginReplicas} can start a new job, for
 * example for a replaced replica. The gate must be answering with errors. Otherwise the cancelled job would
 * wait for an answer and block all of QEMU.
 */
export async function dropReplica(
  client: QmpClient,
  disks: readonly GuestDisk[],
  uuid: string,
): Promise<void> {
  const index = disks.findIndex((disk) => disk.uuid === uuid && isMirrored(disk));
  if (index < 0) throw new DriverError('not-found', `the guest has no mirrored disk ${uuid}`);
  const name = jobName(disks, index);
  const deadline_ms = steadyMs() + end_timeout_ms;
  const runs = async () => (await jobsOf(client)).some(({ device }) => device === name);
  if (await runs())
    await client.execute('block-job-cancel', { device: name, force: true }, command_timeout_ms);
  while (await runs()) {
    if (steadyMs() > deadline_ms)
      throw new DriverError(
        'timeout',
        `the mirror job of disk ${index} did not stop within ${end_timeout_ms / 1000} s`,
      );
    await pause(poll_ms);
  }
  const nodes = new Set((await nodesOf(client)).map((node) => node['node-name']));
  // The target node may have told the gate that flushes are forwarded, so it must not outlive the flush
  // filter.
  if (nodes.has(name)) await client.execute('blockdev-del', { 'node-name': name }, command_timeout_ms);
  if (nodes.has(flushFilterName(diskName(disks, index))))
    await removeFlushFilter(client, diskName(disks, index));
}
