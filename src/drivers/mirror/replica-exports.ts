/**
 * Starts and stops the NBD exports of this host's secondary replicas. Each export is a qemu-storage-daemon
 * that the keeper, the host's supervisor process, runs. The disk gate (the replication process) writes to it.
 * Every export gets a socket path that was never used before, because a new path tells the gate that no
 * request of the previous export can still reach the disk.
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { default_path, requireProgram } from '../process/program-path.ts';
import { steadyMs } from '../process/steady-clock.ts';
import type { KeptProcess, ProcessKeeper } from '../process/types.ts';
import { withoutFua } from '../storage/without-fua.ts';
import { DriverError } from '../types.ts';
import type { GateClient } from './gate-client.ts';
import { gateEntry } from './gate-process.ts';
import { isDevice } from './replica-volume.ts';
import { settleCopy } from './settle.ts';
import { checkSocketPath } from './socket-path.ts';
import type { MirrorSpec } from './types.ts';

export interface ExportOptions {
  readonly run_dir: string;
  readonly log_dir: string;
  readonly keeper: ProcessKeeper;
  /** Never returns the same name twice on this host. */
  uniqueName(): string;
}

const start_timeout_ms = 10_000;
const kill_timeout_ms = 10_000;
const poll_ms = 20;
/**
 * These settings make glibc reuse large buffers. QEMU allocates a buffer for each request, and by default
 * glibc would map and unmap a large one every time.
 */
const malloc_tunables = `glibc.malloc.mmap_threshold=${4 << 20}:glibc.malloc.trim_threshold=${8 << 20}`;

/**
 * A mark in the tag with which the keeper lists an export's process. It means that the export turns FUA
 * (force unit access) writes into flushes. Exports that releases up to 0.2.0 started lack it, and rely on
 * QEMU's own handling of FUA.
 */
const flushes_mark = '+flushes';

const exportTag = ({ size_bytes }: MirrorSpec, socket: string): string =>
  `${size_bytes}${flushes_mark} ${socket}`;
const exportBytes = (tag: string): number => Number.parseInt(tag, 10);
const exportSocket = (tag: string): string => tag.slice(tag.indexOf(' ') + 1);
const exportName = (disk: string): string => `export/${disk}`;

export async function runningExport(keeper: ProcessKeeper, disk: string): Promise<KeptProcess | undefined> {
  return (await keeper.list()).find(({ name }) => name === exportName(disk));
}

/** The disks whose running exports rely on QEMU's FUA. */
export async function fuaExports(keeper: ProcessKeeper): Promise<readonly string[]> {
  const prefix = exportName('');
  return (await keeper.list())
    .filter(({ name, tag }) => name.startsWith(prefix) && !tag.startsWith(exportBytes(tag) + flushes_mark))
    .map(({ name }) => name.slice(prefix.length));
}

async function startExport(options: ExportOptions, spec: MirrorSpec): Promise<string> {
  const { keeper, run_dir } = options;
  const socket = checkSocketPath(join(run_dir, `e-${options.uniqueName()}`));
  // With `unmap`, the zeros that a resync copies take no space, as in the primary replica.
  const sparse = { discard: 'unmap' };
  const driver = (await isDevice(spec.path)) ? 'host_device' : 'file';
  const file = { driver, filename: spec.path, locking: 'off', ...sparse };
  await keeper.spawn({
    name: exportName(spec.disk),
    tag: exportTag(spec, socket),
    argv: [
      await requireProgram('qemu-storage-daemon'),
      '--blockdev',
      JSON.stringify({ ...withoutFua('disk', file), ...sparse }),
      '--nbd-server',
      `addr.type=unix,addr.path=${socket.replaceAll(',', ',,')},max-connections=0`,
      '--export',
      `type=nbd,id=e,node-name=disk,name=${spec.disk},writable=on,writethrough=on`,
    ],
    env: { PATH: default_path, LC_ALL: 'C', GLIBC_TUNABLES: malloc_tunables },
    cwd: '/',
    log_file: join(options.log_dir, `export-${spec.disk}.log`),
    log_may_hang: true,
    protected: false,
  });
  const deadline_ms = steadyMs() + start_timeout_ms;
  while (!existsSync(socket)) {
    if ((await runningExport(keeper, spec.disk)) === undefined || steadyMs() > deadline_ms) {
      await endExport(keeper, spec.disk);
      const log = join(options.log_dir, `export-${spec.disk}.log`);
      throw new DriverError('failed', `cannot export the replica ${spec.path}; see ${log}`);
    }
    await pause(poll_ms);
  }
  return socket;
}

export async function endExport(keeper: ProcessKeeper, disk: string): Promise<void> {
  const running = await runningExport(keeper, disk);
  await keeper.kill(exportName(disk), kill_timeout_ms);
  if (running !== undefined) await rm(exportSocket(running.tag), { force: true });
}

/**
 * Returns the export that the running gate uses, or starts a new one. `settled` means that the export is new
 * and its replica was just synced, so that its data may be compared by checksums.
 * @param behind True if the replica is out of sync.
 */
export async function exportFor(
  options: ExportOptions,
  gate: GateClient,
  spec: MirrorSpec,
  behind: boolean,
): Promise<{ socket: string; started: boolean; settled: boolean }> {
  const { keeper } = options;
  const running = await runningExport(keeper, spec.disk);
  const socket = exportSocket(running?.tag ?? '');
  const known = await gateEntry(gate, 'replica', spec.disk);
  // A resync by checksums needs a new export. The export is restarted only when the disk's epoch rises, which
  // happens when a replica stops counting as in sync. At that point no primary is connected whose writes the
  // restart would stall.
  const unfit = behind && known?.['compares'] === false && Number(known['epoch']) < spec.epoch;
  // An export keeps the size that its file had at its start. The tag includes the size, so a grown disk gets
  // a new export.
  if (exportBytes(running?.tag ?? '') === spec.size_bytes && known !== undefined && !unfit)
    return { socket, started: false, settled: false };
  await endExport(keeper, spec.disk);
  // A replica that is in sync is not flushed here, because its guest would have to wait.
  if (behind) await settleCopy(spec.path);
  return { socket: await startExport(options, spec), started: true, settled: behind };
}
