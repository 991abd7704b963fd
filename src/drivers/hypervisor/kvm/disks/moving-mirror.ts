/**
 * The block graph of a mirrored disk that moves (docs/internals/live-conversion.md). Its mirror job keeps the
 * old secondary replica in sync, and two more jobs below it fill the new replicas:
 *
 *     device ── mirror job ── disk ── send job ── raw ── copy job ── raw ── old primary replica
 *                   │                    │                  └────────────── new primary replica
 *                   │                    └── gate ───────────────────────── new secondary replica
 *                   └── gate ────────────────────────────────────────────── old secondary replica
 *
 * QEMU starts a job only on a node without parents, so the chain is built from below and attached last. The
 * lower `raw` node then changes its child as in moving-disk.ts.
 */

import { steadyMs } from '../../../process/steady-clock.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import { diskNode } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { move_filter_prefix } from './mirror-graph.ts';
import { allowHoles, gateNode } from './mirror-target.ts';
import {
  type CopyJob,
  concludeJob,
  copyFailure,
  deleteNodes,
  endJob,
  graphOf,
  holderNode,
  io_timeout_ms,
  isOver,
  isReady,
  jobOf,
  keepOneVolume,
  type MovingDisk,
  namesOf,
  reopen,
  startCopy,
  startJob,
  withTarget,
} from './moving-disk.ts';

const poll_ms = 5;

function chainOf(moving: MovingDisk) {
  const names = namesOf(moving);
  // `send` names both the job and its target.
  return { ...names, send: `send-${names.disk}`, source: `sent-${names.disk}` };
}

const targetNode = (moving: MovingDisk) => ({
  ...gateNode(moving.target.mirror!.socket, moving.target.uuid),
  'node-name': chainOf(moving).send,
});

export async function isAttached(client: QmpClient, moving: MovingDisk): Promise<boolean> {
  const { disk, files } = chainOf(moving);
  return (await graphOf(client)).get(disk) !== files.old;
}

/**
 * Connects to the new secondary replica. Jobs that were never attached have missed writes, and are removed.
 */
export async function connectReplica(client: QmpClient, moving: MovingDisk): Promise<void> {
  await abandonChain(client, moving);
  await client.execute('blockdev-add', targetNode(moving), io_timeout_ms);
}

/** Starts both jobs, and leads the guest's writes through them. The guest must be paused throughout. */
export async function attachChain(client: QmpClient, moving: MovingDisk, bytes_per_s: number): Promise<void> {
  const { job, send, source } = chainOf(moving);
  await client.execute('blockdev-add', holderNode(moving, moving.guest), command_timeout_ms);
  await startCopy(client, moving, bytes_per_s);
  const node = { driver: 'raw', 'node-name': source, file: move_filter_prefix + job };
  await client.execute('blockdev-add', node, command_timeout_ms);
  await startJob(client, send, source, send, bytes_per_s);
  await reopen(client, { ...diskNode(moving.guest, moving.index), file: move_filter_prefix + send });
}

/** Keeps holes from counting against the rate limit. The copy is correct without that. */
export async function sendHoles(client: QmpClient, moving: MovingDisk): Promise<void> {
  await allowHoles(client, targetNode(moving), false).catch(() => undefined);
}

/** Returns the job that fills the new secondary replica, and throws if it may have missed a write. */
export async function sendJob(client: QmpClient, moving: MovingDisk): Promise<CopyJob> {
  const job = await jobOf(client, chainOf(moving).send);
  if (job === undefined || isOver(job) || !(await isAttached(client, moving))) throw copyFailure(moving, job);
  return job;
}

/** Waits until the new secondary replica has everything. The guest must be paused. */
export async function awaitSent(client: QmpClient, moving: MovingDisk): Promise<void> {
  for (const deadline_ms = steadyMs() + command_timeout_ms; ; await pause(poll_ms)) {
    const job = await sendJob(client, moving);
    if (isReady(job) && job['current-progress'] === job['total-progress']) return;
    if (steadyMs() > deadline_ms)
      throw copyFailure(moving, { ...job, error: 'the new secondary replica does not catch up' });
  }
}

/**
 * Ends the send job of a paused guest, and returns whether the new replicas are identical. QEMU keeps the
 * answer until {@link detachChain}.
 */
export async function finishSending(client: QmpClient, moving: MovingDisk): Promise<boolean> {
  const ended = await concludeJob(client, moving, false, chainOf(moving).send);
  return ended !== undefined && ended.error === undefined;
}

/** Connects the disk directly to the volume that {@link keepOneVolume} has kept. */
export async function detachChain(client: QmpClient, moving: MovingDisk, keep: 'old' | 'new'): Promise<void> {
  const { disk, files, holder, send, source } = chainOf(moving);
  await endJob(client, moving, true, send);
  // A guest that has switched to its secondary replicas no longer has the disk's node.
  if (((await graphOf(client)).get(disk) ?? files[keep]) !== files[keep])
    await reopen(client, diskNode(keep === 'new' ? withTarget(moving) : moving.guest, moving.index));
  await deleteNodes(client, send, source, holder);
}

/** Returns the names of the jobs that a disk's move has in QEMU, in the order in which they must end. */
export async function jobNames(client: QmpClient, moving: MovingDisk): Promise<readonly string[]> {
  const { send, job } = chainOf(moving);
  const found = [await jobOf(client, send), await jobOf(client, job)];
  return found.flatMap((each) => each?.id ?? []);
}

/** Leaves the disk as it was before the move. The guest must be paused if its writes pass through jobs. */
export async function abandonChain(client: QmpClient, moving: MovingDisk): Promise<void> {
  await endJob(client, moving, true, chainOf(moving).send);
  await keepOneVolume(client, moving, 'old');
  await detachChain(client, moving, 'old');
}
