/**
 * Copies a guest's disks during a migration. Each disk is mirrored to the target host over NBD, with the same
 * TLS encryption as the memory, until only the guest's latest writes differ. Those are sent while the guest
 * is paused.
 *
 * A disk counts as copied only when its mirror job has ended without an error after the guest was paused. An
 * unresponsive target never blocks the guest's writes, because they do not wait for the mirror. It blocks
 * QEMU only briefly, because its connection is cut (`yank`) before any command that would wait for it.
 */

import { readFile, rm, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { MigrationEndpoint, MigrationLimits } from '../../types.ts';
import { type GuestFiles, readGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, pause, type Talk } from '../guest-monitor.ts';
import { diskName, fileName, keepsHoles } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';

const connect_timeout_ms = 5_000;
/**
 * How many consecutive ports are tried. Ganeti configures a single migration port, but several guests may be
 * migrating to one host at the same time.
 */
export const ports_tried = 64;
const job_poll_ms = 20;
/** How long sending the last disk changes may take, while the guest is paused. */
const finish_timeout_ms = 10_000;
const end_timeout_ms = 20_000;
/**
 * A job counts as ready only with at most this much left to send. Otherwise the data that the guest wrote
 * during a long flush would have to be sent while the guest is paused.
 */
const max_backlog_bytes = 64 << 20;
const job_name = /^mirror(\d+)$/;

interface Job {
  readonly id: string;
  readonly status: string;
  readonly 'current-progress': number;
  readonly 'total-progress': number;
  readonly error?: string;
}

export interface Copied {
  readonly done_bytes: number;
  readonly total_bytes: number;
}

export interface MirrorsState extends Copied {
  readonly ready: boolean;
  /**
   * True while a job waits for the target's storage. QEMU reports no progress while it zeroes a target before
   * the copy, or flushes it afterwards.
   */
  readonly awaits_storage: boolean;
}

const portFile = (files: GuestFiles): string => join(files.migration_key, 'disks-port');

/**
 * Returns the port on which the migration's target receives the disks, or null if it does not receive any.
 */
export async function disksPort(files: GuestFiles): Promise<number | null> {
  const text = await readFile(portFile(files), 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });
  return text === '' ? null : Number(text);
}

export function freePort(host: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.on('error', reject);
    server.listen(0, host, () => {
      const address = server.address();
      server.close(() => resolve(typeof address === 'object' && address !== null ? address.port : 0));
    });
  });
}

/** Maps the node name of each disk whose holes are preserved to the name of its file node. */
async function sparseFiles(files: GuestFiles): Promise<ReadonlyMap<string, string>> {
  const disks = (await readGuestRecord(files))?.guest.disks ?? [];
  return new Map(
    disks.flatMap((disk, at) => (keepsHoles(disk) ? [[diskName(disks, at), fileName(disk, at)]] : [])),
  );
}

/**
 * Exports the disks of the migration's target over NBD, so that the source can write them. A repeated call
 * does nothing.
 * @param disks The names of their block nodes, which are the same on both hosts.
 * @param first The first port to try, or 0 for any free port.
 */
export async function takeDisksIn(
  client: QmpClient,
  files: GuestFiles,
  disks: readonly string[],
  host: string,
  first: number,
  credentials: string,
): Promise<void> {
  if ((await disksPort(files)) !== null) return;
  let port = 0;
  for (let tried = 0; port === 0; tried += 1) {
    const candidate = first === 0 ? await freePort(host) : first + tried;
    const addr = { type: 'inet', data: { host, port: String(candidate) } };
    try {
      await client.execute('nbd-server-start', { addr, 'tls-creds': credentials }, command_timeout_ms);
      port = candidate;
    } catch (error) {
      const { message } = error as Error;
      // An earlier agent started the server, but died before it recorded the port.
      if (/already running/.test(message))
        await client.execute('nbd-server-stop', undefined, command_timeout_ms);
      else if (!/in use/.test(message) || tried + 1 >= ports_tried) throw error;
    }
  }
  const sparse = await sparseFiles(files);
  for (const [at, name] of disks.entries()) {
    const node = sparse.get(name) ?? name;
    const wanted = { type: 'nbd', id: `export${at}`, 'node-name': node, name, writable: true };
    // Use writethrough, because data left in this host's page cache would have to be flushed while the guest
    // is paused, and that flush would delay writes to the Raft log. QEMU may skip some of these syncs, so
    // only the flush at the end of the copy makes the data durable.
    await client.execute('block-export-add', { ...wanted, writethrough: true }, command_timeout_ms);
  }
  await writeFile(portFile(files), String(port), { mode: 0o600 });
}

/**
 * Stops the NBD server that receives the disks, after the copy has finished or was abandoned. The source can
 * then no longer write to them.
 */
export async function closeDisks(client: QmpClient, files: GuestFiles): Promise<void> {
  if ((await disksPort(files)) === null) return;
  await client.execute('nbd-server-stop', undefined, command_timeout_ms);
  await rm(portFile(files), { force: true });
}

export const mirrorName = (index: number): string => `mirror${index}`;

export const jobsOf = async (client: QmpClient): Promise<readonly Job[]> =>
  ((await client.execute('query-jobs', undefined, command_timeout_ms)) as Job[]).filter(({ id }) =>
    job_name.test(id),
  );

/**
 * Rejects unless a TCP connection to the target succeeds. It is tested from here first, because QEMU would
 * hang while it tries to connect to an unreachable host.
 */
export function reachable(host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port });
    socket.setTimeout(connect_timeout_ms);
    const fail = (why: string) => {
      socket.destroy();
      reject(new DriverError('failed', `cannot send disks to ${host} port ${port}: ${why}`));
    };
    socket.on('timeout', () => fail('no answer'));
    socket.on('error', (error) => fail(error.message));
    socket.on('connect', () => {
      socket.destroy();
      resolve();
    });
  });
}

/**
 * Starts a mirror job to the target for each disk that has none yet.
 * @param only_writes The disks whose existing data is copied in another way, so that their jobs send only new
 * writes.
 */
export async function beginMirrors(
  talk: Talk,
  files: GuestFiles,
  disks: readonly string[],
  endpoint: MigrationEndpoint,
  limits: MigrationLimits,
  credentials: string,
  only_writes: readonly string[],
): Promise<void> {
  if (endpoint.disks_port === null) return;
  const { host, disks_port: port } = endpoint;
  await reachable(host, port);
  const sparse = await sparseFiles(files);
  await talk(async (client) => {
    const begun = new Set((await jobsOf(client)).map(({ id }) => id));
    for (const [at, device] of disks.entries()) {
      const id = mirrorName(at);
      if (begun.has(id)) continue;
      const server = { type: 'inet', host, port: String(port) };
      const discard = sparse.has(device) ? 'unmap' : 'ignore';
      await client.execute(
        'blockdev-add',
        { driver: 'nbd', 'node-name': id, server, export: device, 'tls-creds': credentials, discard },
        command_timeout_ms,
      );
      const sync = only_writes.includes(device) ? 'none' : 'full';
      const mirror = { 'job-id': id, device, target: id, sync, 'auto-dismiss': false };
      const speed = limits.bandwidth_mib_s * 1024 * 1024;
      await client.execute('blockdev-mirror', { ...mirror, speed }, command_timeout_ms);
    }
  });
}

const leftBytes = (job: Job): number => job['total-progress'] - job['current-progress'];

/**
 * Returns the progress of the mirror jobs, and whether only the guest's latest writes are left to send.
 * @throws DriverError if a job has ended or is missing
 */
export async function pollMirrors(client: QmpClient, disks: number): Promise<MirrorsState> {
  const jobs = await jobsOf(client);
  const ended = jobs.find(({ status }) => status === 'concluded' || status === 'aborting');
  if (ended !== undefined || jobs.length < disks)
    throw new DriverError('failed', `cannot send a disk: ${ended?.error ?? 'its copy job has disappeared'}`);
  return {
    done_bytes: jobs.reduce((sum, job) => sum + job['current-progress'], 0),
    total_bytes: jobs.reduce((sum, job) => sum + job['total-progress'], 0),
    ready: jobs.every((job) => job.status === 'ready' && leftBytes(job) <= max_backlog_bytes),
    awaits_storage: jobs.some((job) => job.status === 'running' && leftBytes(job) === 0),
  };
}

const cut = (client: QmpClient, node: string): Promise<unknown> =>
  client.executeNow('yank', { instances: [{ type: 'block-node', 'node-name': node }] }, command_timeout_ms);

/**
 * Sends the last disk changes while the guest is paused, and ends the mirror jobs.
 * @throws DriverError unless every disk has arrived completely
 */
export async function finishMirrors(client: QmpClient): Promise<void> {
  const jobs = await jobsOf(client);
  const cuts = setTimeout(() => {
    // Cutting the connections makes the commands below fail instead of waiting.
    for (const { id } of jobs) cut(client, id).catch(() => client.close());
  }, finish_timeout_ms);
  try {
    for (const { id, status } of jobs)
      if (status === 'ready') await client.execute('block-job-cancel', { device: id }, end_timeout_ms);
    const ended = await concluded(client);
    const failed = ended.find(({ error }) => error !== undefined);
    if (failed !== undefined)
      throw new DriverError('failed', `cannot send the last changes of a disk: ${failed.error}`);
    await dismiss(client, ended);
  } finally {
    clearTimeout(cuts);
  }
}

/** Cancels and removes the mirror jobs of an abandoned migration, whatever state they are in. */
export async function dropMirrors(client: QmpClient): Promise<void> {
  const jobs = await jobsOf(client);
  for (const { id, status } of jobs) {
    if (status === 'concluded') continue;
    await cut(client, id);
    await client
      .execute('block-job-cancel', { device: id, force: true }, end_timeout_ms)
      .catch((error: Error) => {
        // The job may have ended already, because cutting its connection ends a job that was waiting for the
        // target.
        if (!/cannot accept command verb/.test(error.message)) throw error;
      });
  }
  await dismiss(client, await concluded(client));
}

async function concluded(client: QmpClient): Promise<readonly Job[]> {
  const deadline_ms = steadyMs() + end_timeout_ms;
  for (;;) {
    const jobs = await jobsOf(client);
    if (jobs.every(({ status }) => status === 'concluded')) return jobs;
    if (steadyMs() > deadline_ms)
      throw new DriverError('timeout', `the disk copy jobs did not stop within ${end_timeout_ms / 1000} s`);
    await pause(job_poll_ms);
  }
}

async function dismiss(client: QmpClient, jobs: readonly Job[]): Promise<void> {
  for (const { id } of jobs) {
    await client.execute('job-dismiss', { id }, command_timeout_ms);
    await client.execute('blockdev-del', { 'node-name': id }, end_timeout_ms);
  }
}
