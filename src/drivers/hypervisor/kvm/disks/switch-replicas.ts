/**
 * Moves a paused guest from its failed disks to their secondary replicas
 * (docs/internals/mirror.md, "The switch to the secondary"). Each step reads its starting point from QEMU, so
 * the next agent can finish an interrupted switch.
 */

import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import { blockNodes } from '../capture/capture-graph.ts';
import { removeCapture } from '../capture/remove-capture.ts';
import { type GuestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import { diskNames, fileName } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { flushFilterName } from './flush-filter.ts';
import { jobName } from './mirror-graph.ts';
import { movingDisks } from './moving-disk.ts';
import { abandonChain } from './moving-mirror.ts';
import { jobsOf } from './replica-disks.ts';

const complete_timeout_ms = 5_000;
const poll_ms = 10;

/**
 * Switches all disks to their secondary replicas on `node`. When the promise resolves, QEMU has closed the
 * local replicas. The guest is still paused.
 */
export async function switchReplicas(client: QmpClient, files: GuestFiles, node: string): Promise<void> {
  const record = await needGuestRecord(files);
  const { disks } = record.guest;
  await writeGuestRecord(files, { ...record, switched_to: node });
  await completeJobs(
    client,
    disks.map((_disk, index) => jobName(disks, index)),
  );
  // QEMU refuses to delete a node that a device uses, so this also proves that no job has failed.
  await deleteNodes(
    client,
    diskNames(disks).flatMap((name) => [flushFilterName(name), name]),
  );
  for (const moving of movingDisks(record)) await abandonChain(client, moving);
  // A running backup reads the failed replica, and must fail.
  await removeCapture(client, files);
  // A migration flushes every node that is open, and would fail on these.
  await deleteNodes(client, disks.map(fileName));
}

async function completeJobs(client: QmpClient, names: readonly string[]): Promise<void> {
  const deadline_ms = steadyMs() + complete_timeout_ms;
  const completing = new Set<string>();
  for (;;) {
    const left = (await jobsOf(client)).filter(({ device }) => names.includes(device));
    if (left.length === 0) return;
    if (steadyMs() > deadline_ms)
      throw new DriverError(
        'timeout',
        `the mirror jobs did not complete within ${complete_timeout_ms / 1000} s`,
      );
    // Complete one job at a time. The end of a job briefly pauses the others, which refuse the command
    // meanwhile.
    const { device, status } = left[0]!;
    if (status === 'ready' && !completing.has(device)) {
      await client.execute('block-job-complete', { device }, command_timeout_ms);
      completing.add(device);
    }
    await pause(poll_ms);
  }
}

async function deleteNodes(client: QmpClient, names: readonly string[]): Promise<void> {
  const nodes = await blockNodes(client);
  for (const name of names)
    if (nodes.has(name)) await client.execute('blockdev-del', { 'node-name': name }, command_timeout_ms);
}
