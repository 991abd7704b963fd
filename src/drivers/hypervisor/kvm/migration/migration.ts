/**
 * Live migration with QEMU. The guest's state goes directly from one QEMU process to the other over TLS, with
 * a new pre-shared key for each migration (TLS-PSK). The target's QEMU starts with its CPUs stopped and does
 * not touch the disks.
 *
 * A guest counts as sent only when the migration status is `completed` *and* the run state is `postmigrate`.
 * From then on, only a `cont` from Skein resumes the guest on the source. If a migration fails before that
 * point, QEMU resumes the guest by itself, so the guest must not be handed to another host any earlier.
 */

import { randomBytes } from 'node:crypto';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { postcopy_capability } from '../../../../config/hypervisors/common-parameters.ts';
import { send_capabilities } from '../../../../config/hypervisors/kvm-values.ts';
import { requireProgram } from '../../../process/program-path.ts';
import { runCommand } from '../../../process/run-command.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { MigrationEndpoint, MigrationLimits, MigrationProgress, MigrationResult } from '../../types.ts';
import { handIn, takeBack } from '../confinement.ts';
import { exportTpmDisk, hasTpm, unexportTpmDisk } from '../firmware/tpm.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { command_timeout_ms, pause, queryStatus, stopForFencing, type Talk } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { claimBlankDisks, fillBlankDisks } from './blank-disks.ts';
import { capabilitiesFor, disksDiverge, downtimeAt, memoryDiverges, PassCounter } from './convergence.ts';
import { dh_params } from './dh-params.ts';
import { losesHeldRequests, refuseHeldRequests } from './held-requests.ts';
import {
  beginMirrors,
  disksPort,
  dropMirrors,
  finishMirrors,
  pollMirrors,
  ports_tried,
  reachable,
  takeDisksIn,
} from './migration-disks.ts';
import {
  capabilitiesOf,
  hasEnded,
  isKnown,
  isTimeout,
  key_user,
  type MigrationInfo,
  migrationFailure,
  ProgressWatch,
  query,
  readSentTo,
  reported,
  sentToFile,
  setCapabilities,
  unknownStatus,
  uriHost,
} from './migration-info.ts';
import { MirrorWatch } from './mirror-watch.ts';
import { isHandedOver, isPostcopy, isTimeForPostcopy, postcopyRefusal, preparePostcopy } from './postcopy.ts';
import { endPostcopyHere } from './postcopy-sink.ts';

const credentials = 'migration-tls';
const key_pattern = /^[0-9a-f]{64}$/;
/**
 * The longest and the shortest interval between two polls of a migration. Polls get more frequent near the
 * end, when the guest is paused.
 */
const max_poll_ms = 250;
const min_poll_ms = 5;
/**
 * If no memory is sent for this long, the target is presumed gone and the migration is given up. The guest
 * may be paused during this time.
 */
const stalled_ms = 10_000;
const end_timeout_ms = 30_000;
/** How long QEMU gets to cancel a migration by itself. After that, its connections are cut. */
const cancel_timeout_ms = 1_000;
/** An aborted post-copy that sends nothing for this long is ended without its target. */
const postcopy_stalled_ms = 5_000;
const unlimited_mib_s = 1_000_000;

/**
 * The GnuTLS priority string for migrations with a return path, a channel from the target back to the source.
 * Two of QEMU's threads then use one TLS session, and GnuTLS can crash when TLS 1.3 renews an AES key after
 * about 64 GB (QEMU issue 1937). ChaCha20 keys are not renewed. ChaCha20 is slower, so other migrations keep
 * AES.
 */
const without_aes = 'NORMAL:-AES-256-GCM:-AES-128-GCM:-AES-128-CCM';

const isUnderWay = (info: MigrationInfo): boolean => !hasEnded(info) && info.status !== 'postcopy-paused';

const keyFile = (files: GuestFiles): string => join(files.migration_key, 'keys.psk');

/**
 * Cuts the connections to the target from outside QEMU. QEMU does the TLS handshake and sends the last of the
 * state in its main loop. If the target stops responding at that point, the guest hangs and no monitor
 * answers until TCP times out. QEMU's own `yank` does not help, because it does not know a connection until
 * its handshake is over.
 */
async function cutConnections(files: GuestFiles): Promise<void> {
  const sent_to = await readSentTo(files).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  if (sent_to === null) return;
  const { host, ports } = sent_to;
  const ss = await requireProgram('ss');
  for (const port of ports) {
    const filter = ['dst', uriHost(host), 'and', 'dport', '=', `:${port}`];
    await runCommand([ss, '--tcp', '--numeric', '--kill', ...filter], { timeout_ms: command_timeout_ms });
  }
}

async function readKey(files: GuestFiles): Promise<string | null> {
  const text = await readFile(keyFile(files), 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });
  const key = text.trim().slice(key_user.length + 1);
  return key_pattern.test(key) ? key : null;
}

/** Deletes the migration's key. Call it when the migration has succeeded or failed. */
export async function forgetKey(files: GuestFiles): Promise<void> {
  await takeBack(files);
  await rm(files.migration_key, { recursive: true, force: true });
}

/** Gives QEMU the migration's key, through a file that no other user can read. */
async function useKey(
  client: QmpClient,
  files: GuestFiles,
  key: string,
  endpoint: 'server' | 'client',
  return_path: boolean,
): Promise<void> {
  await mkdir(files.migration_key, { recursive: true, mode: 0o700 });
  await writeFile(keyFile(files), `${key_user}:${key}\n`, { mode: 0o600 });
  await writeFile(join(files.migration_key, 'dh-params.pem'), dh_params);
  const objects = (await client.execute('qom-list', { path: '/objects' }, command_timeout_ms)) as {
    name: string;
  }[];
  if (objects.some((object) => object.name === credentials))
    await client.execute('object-del', { id: credentials }, command_timeout_ms);
  await client.execute(
    'object-add',
    {
      'qom-type': 'tls-creds-psk',
      id: credentials,
      endpoint,
      dir: await handIn(files, files.migration_key, ['keys.psk', 'dh-params.pem']),
      ...(return_path ? { priority: without_aes } : {}),
      ...(endpoint === 'client' ? { username: key_user } : {}),
    },
    command_timeout_ms,
  );
  await client.execute('migrate-set-parameters', { 'tls-creds': credentials }, command_timeout_ms);
}

/**
 * Makes a target QEMU that was just started listen for the migration. A repeated call changes nothing.
 * Resolves with the reason why post-copy is impossible, or with null if it is possible or was not requested.
 * @param disks The node names of the disks that are copied with the guest.
 * @param postcopy Whether to prepare for post-copy, in which the guest resumes before all of its memory has
 * arrived.
 */
export async function openEndpoint(
  client: QmpClient,
  files: GuestFiles,
  disks: readonly string[],
  host: string,
  port: number,
  postcopy: boolean,
  multifd: boolean,
): Promise<string | null> {
  if ((await query(client))['socket-address'] !== undefined)
    return postcopy ? await postcopyRefusal(client) : null;
  await useKey(client, files, randomBytes(32).toString('hex'), 'server', postcopy);
  // With `late-block-activate`, the target does not access the disks until the guest resumes here. Until then
  // they belong to the source host.
  await setCapabilities(client, { 'late-block-activate': true, multifd: multifd && !postcopy });
  const refusal = postcopy ? await preparePostcopy(client, files, host, port) : null;
  const first_for_disks = port === 0 ? 0 : port + ports_tried;
  if (disks.length > 0) await takeDisksIn(client, files, disks, host, first_for_disks, credentials);
  const range = port === 0 ? '0' : `${port},to=${Math.min(65_535, port + ports_tried - 1)}`;
  await client.execute('migrate-incoming', { uri: `tcp:${uriHost(host)}:${range}` }, command_timeout_ms);
  return refusal;
}

/**
 * Returns the address and the key with which the target's QEMU waits for the migration.
 * @throws DriverError if it is not waiting for one
 */
export async function endpointOf(client: QmpClient, files: GuestFiles): Promise<MigrationEndpoint> {
  const [address] = (await query(client))['socket-address'] ?? [];
  const key = await readKey(files);
  const port = Number(address?.port);
  if (address?.host === undefined || !Number.isInteger(port) || key === null)
    throw new DriverError('not-found', 'the guest is not waiting for an incoming migration');
  const multifd = (await capabilitiesOf(client)).get('multifd') === true;
  return { host: address.host, port, disks_port: await disksPort(files), key, multifd };
}

async function begin(
  client: QmpClient,
  files: GuestFiles,
  endpoint: MigrationEndpoint,
  limits: MigrationLimits,
): Promise<void> {
  const known = await capabilitiesOf(client);
  // Not every QEMU has all of these capabilities. A missing capability is an error only if it was requested.
  const wanted = send_capabilities
    .map((name) => [name, capabilitiesFor(limits).includes(name)] as const)
    .filter(([name, asked]) => asked || known.has(name));
  // Make QEMU wait after it has paused the guest and before it sends the device state. In that gap the last
  // disk changes are sent, the TPM's export is closed, and SCSI disks are checked for held requests.
  const pause_before = {
    'pause-before-switchover':
      endpoint.disks_port !== null || hasTpm(files) || (await losesHeldRequests(files)),
  };
  // Follow the target's choice of multifd, because both ends must agree even if the configuration has changed
  // since.
  const multifd = endpoint.multifd === true;
  await setCapabilities(client, { ...Object.fromEntries(wanted), ...pause_before, multifd });
  const bytes_s = (limits.bandwidth_mib_s || unlimited_mib_s) * 1024 * 1024;
  await client.execute(
    'migrate-set-parameters',
    {
      'max-bandwidth': bytes_s,
      // This limit applies only to the background transfer. Pages that the guest waits for are still sent at
      // once.
      'max-postcopy-bandwidth': bytes_s,
      'downtime-limit': limits.downtime_ms,
    },
    command_timeout_ms,
  );
  if (!limits.live) await stopForFencing(client, files, command_timeout_ms);
  await client.execute(
    'migrate',
    { uri: `tcp:${uriHost(endpoint.host)}:${endpoint.port}` },
    command_timeout_ms,
  );
}

interface Snapshot {
  readonly info: MigrationInfo;
  readonly status: string;
}

const snapshot = async (client: QmpClient): Promise<Snapshot> => ({
  info: await query(client),
  status: await queryStatus(client, command_timeout_ms),
});

const isSent = ({ info, status }: Snapshot): boolean =>
  info.status === 'completed' && status === 'postmigrate';

/**
 * Returns the delay until the next poll: half of the time that the remaining memory needs at the current
 * speed. That estimate can be too high, because empty pages count as remaining but take no time, and the
 * guest stays paused until a poll sees the end. The delay is therefore at most a tenth of the time so far.
 */
function untilNextPoll(info: MigrationInfo): number {
  const { remaining = 0, mbps = 0 } = info.ram ?? {};
  const left_ms = mbps > 0 ? (remaining * 8) / (mbps * 1000) : max_poll_ms;
  const soon_ms = Math.min(left_ms / 2, (info['total-time'] ?? 0) / 10);
  return Math.min(max_poll_ms, Math.max(min_poll_ms, soon_ms));
}

/** Copies the disks to the target, until only the guest's latest writes are left to send. */
async function sendDisks(
  talk: Talk,
  files: GuestFiles,
  disks: readonly string[],
  endpoint: MigrationEndpoint,
  limits: MigrationLimits,
  onProgress: (progress: MigrationProgress) => void,
  signal: AbortSignal,
): Promise<void> {
  const { host, disks_port } = endpoint;
  if (disks_port === null) return;
  const watch = new MirrorWatch(() => reachable(host, disks_port));
  const blank = await claimBlankDisks(files, endpoint);
  const only_writes = blank.map(({ name }) => name);
  await beginMirrors(talk, files, disks, endpoint, limits, credentials, only_writes);
  const progress = new ProgressWatch('disks', onProgress);
  await fillBlankDisks(talk, blank, { files, endpoint, limits, progress, signal });
  // An earlier agent may have begun the copy and died. The bytes that it sent do not count towards giving up.
  let first_bytes: number | null = null;
  let max_left_bytes = 0;
  for (;;) {
    const state = await talk((client) => pollMirrors(client, disks.length));
    const { ready, done_bytes, total_bytes } = state;
    if (ready) return;
    first_bytes ??= done_bytes;
    max_left_bytes = Math.max(max_left_bytes, total_bytes - done_bytes);
    progress.update(done_bytes, total_bytes - done_bytes);
    const problem = signal.aborted
      ? 'the migration was canceled'
      : ((await watch.problem(state)) ?? disksDiverge(done_bytes - first_bytes, max_left_bytes));
    if (problem !== null) {
      await abort(talk, files);
      throw new DriverError('failed', problem);
    }
    await pause(max_poll_ms);
  }
}

/**
 * Sends the guest's state, and its disks if they are to be copied, to the target host. It implements
 * {@link import('../../types.ts').Migration.send}.
 */
export async function send(...given: Parameters<typeof sendAll>): Promise<MigrationResult> {
  try {
    return await sendAll(...given);
  } catch (error) {
    // Cut the connections at once instead of leaving that to a later abort, because they may be keeping the
    // guest hung.
    const [talk, files] = given;
    if (isTimeout(error)) await cutConnections(files);
    // QEMU may have paused the guest for the switchover. The rollback ends that too, and reports a failure,
    // but it first waits for the target.
    const info = await talk(query).catch((): MigrationInfo => ({}));
    if (info.status === 'pre-switchover' || info.status === 'active')
      await abort(talk, files).catch(() => undefined);
    throw error;
  }
}

async function sendAll(
  talk: Talk,
  files: GuestFiles,
  disks: readonly string[],
  endpoint: MigrationEndpoint,
  limits: MigrationLimits,
  onProgress: (progress: MigrationProgress) => void,
  signal: AbortSignal,
): Promise<MigrationResult> {
  // An earlier agent may have begun a migration and died. If it has the same key, it is continued. Otherwise
  // it is obsolete and is aborted.
  const same = (await readKey(files)) === endpoint.key;
  if (!same) await abort(talk, files);
  const first = await talk(snapshot);
  let failed_requests: number | undefined;
  if (!same || !(isUnderWay(first.info) || isSent(first))) {
    const return_path = [postcopy_capability, 'return-path'].some((name) =>
      limits.capabilities.includes(name),
    );
    await talk((client) => useKey(client, files, endpoint.key, 'client', return_path));
    const ports = endpoint.disks_port === null ? [endpoint.port] : [endpoint.port, endpoint.disks_port];
    await writeFile(sentToFile(files), JSON.stringify({ host: endpoint.host, ports }));
    await sendDisks(talk, files, disks, endpoint, limits, onProgress, signal);
    failed_requests = await talk((client) => refuseHeldRequests(client, files));
    await talk((client) => begin(client, files, endpoint, limits));
  }
  const progress = new ProgressWatch('memory', onProgress);
  let postcopy_requested_ms: number | null = null;
  const passes = new PassCounter();
  let continued = false;
  let { downtime_ms } = limits;
  for (;;) {
    const now = await talk(snapshot);
    if (isHandedOver(now.info, now.status)) {
      const total_ms = reported('total-time', now.info['total-time']);
      // The downtime is at most the time since post-copy was requested. It is reported as 0 if an earlier
      // agent made that request.
      const stood_ms = limits.live ? steadyMs() - (postcopy_requested_ms ?? steadyMs()) : total_ms;
      return { total_ms, stood_ms, sent_bytes: reported('ram', now.info.ram?.transferred), postcopy: true };
    }
    if (isSent(now)) {
      const total_ms = reported('total-time', now.info['total-time']);
      const stood_ms = limits.live ? reported('downtime', now.info.downtime) : total_ms;
      return { total_ms, stood_ms, sent_bytes: reported('ram', now.info.ram?.transferred) };
    }
    // Giving up after post-copy may have begun could destroy the guest. From then on, a status that Skein
    // does not know counts as a migration that is still under way.
    if (!isKnown(now.info) && postcopy_requested_ms === null && !isPostcopy(now.info))
      throw unknownStatus(now.info);
    // The migration can be "completed" a moment before the run state is "postmigrate". The next poll handles
    // that case.
    if (!isUnderWay(now.info) && now.info.status !== 'completed')
      throw migrationFailure('migration', now.info);
    const { transferred = 0, remaining = 0 } = now.info.ram ?? {};
    progress.update(transferred, remaining);
    // Send `migrate-continue` only once. QEMU reports this status until its migration thread wakes up, and
    // refuses a second command after that.
    if (now.info.status === 'pre-switchover' && !continued) {
      continued = true;
      await talk(async (client) => {
        await refuseHeldRequests(client, files, failed_requests);
        await unexportTpmDisk(client, files);
        await finishMirrors(client);
        await client.execute('migrate-continue', { state: 'pre-switchover' }, command_timeout_ms);
      });
      continue;
    }
    if (signal.aborted) {
      await abort(talk, files);
      throw new DriverError('failed', 'the migration was canceled');
    }
    const may_follow = limits.capabilities.includes(postcopy_capability);
    if (may_follow && postcopy_requested_ms === null && isTimeForPostcopy(now.info, limits.live)) {
      await talk((client) => client.execute('migrate-start-postcopy', undefined, command_timeout_ms));
      postcopy_requested_ms = steadyMs();
    }
    if (now.info.status === 'active' && postcopy_requested_ms === null) {
      const pass = now.info.ram ? passes.update(now.info.ram) : 0;
      const problem = memoryDiverges(limits, pass, now.info['total-time'] ?? 0);
      if (problem !== null) {
        await abort(talk, files);
        throw new DriverError('failed', problem);
      }
      if (downtimeAt(limits, pass) > downtime_ms) {
        downtime_ms = downtimeAt(limits, pass);
        const raised = { 'downtime-limit': downtime_ms };
        await talk((client) => client.execute('migrate-set-parameters', raised, command_timeout_ms));
      }
    }
    if (progress.stalled_ms > stalled_ms) {
      await abort(talk, files);
      throw new DriverError(
        'timeout',
        `the migration stalled: no data could be sent to ${endpoint.host} port ${endpoint.port} for ${stalled_ms / 1000} s`,
      );
    }
    await pause(untilNextPoll(now.info));
  }
}

/** Cancels the migration. QEMU 10 refuses that in post-copy, which is not an error here. */
async function cancel(client: QmpClient): Promise<void> {
  try {
    await client.execute('migrate_cancel', undefined, command_timeout_ms);
  } catch (error) {
    if (isTimeout(error)) throw error;
    const info = await query(client);
    if (!isPostcopy(info) && !hasEnded(info)) throw error;
  }
}

/**
 * Cancels any migration of the guest. Resolves with whether the guest is now running or paused on this host,
 * or with `lost` if a post-copy cannot be ended, so that the guest cannot continue here. It implements
 * {@link import('../../types.ts').Migration.abort}.
 *
 * A post-copy is completed at full speed instead, because canceling it can crash QEMU 7.2 (an assertion in
 * `postcopy_pause`). If it makes no progress, it is completed without its target. The guest has not run
 * there, so it can continue here afterwards.
 */
export async function abort(talk: Talk, files: GuestFiles): Promise<'running' | 'paused' | 'lost'> {
  let begun_ms = steadyMs();
  let asked = false;
  /** The bytes sent so far, or null if the migration has not been seen in post-copy. */
  let finishing: number | null = null;
  let cut = false;
  for (;;) {
    try {
      const { info, status } = await talk(async (client) => {
        const now = await snapshot(client);
        const sent_bytes = now.info.ram?.transferred ?? 0;
        if (isPostcopy(now.info) && sent_bytes !== finishing) {
          if (finishing === null)
            await client.execute(
              'migrate-set-parameters',
              { 'max-postcopy-bandwidth': 0 },
              command_timeout_ms,
            );
          finishing = sent_bytes;
          begun_ms = steadyMs();
        }
        if (isUnderWay(now.info) && !asked && finishing === null) {
          await cancel(client);
          asked = true;
        }
        return now;
      });
      const has_stalled = isPostcopy(info) && steadyMs() - begun_ms > postcopy_stalled_ms;
      if (info.status === 'postcopy-paused' || has_stalled) {
        if (await endPostcopyHere(talk)) continue;
        return 'lost';
      }
      // QEMU changes the run state a moment after the migration's status.
      if (!isUnderWay(info) && status !== 'finish-migrate') {
        await talk(dropMirrors);
        // QEMU has resumed the guest by itself, so export the TPM's disk again. A guest that is still paused
        // gets the export when it is resumed.
        if (status === 'running' && hasTpm(files)) await talk((client) => exportTpmDisk(client, files));
        await forgetKey(files);
        return status === 'running' ? 'running' : 'paused';
      }
    } catch (error) {
      if (cut || !isTimeout(error)) throw error;
    }
    const waited_ms = steadyMs() - begun_ms;
    if (!cut && waited_ms > (finishing === null ? cancel_timeout_ms : stalled_ms)) {
      await cutConnections(files);
      cut = true;
    }
    // QEMU never ends a post-copy whose connection has broken in the meantime.
    if (waited_ms > end_timeout_ms && finishing !== null) return 'lost';
    if (waited_ms > end_timeout_ms)
      throw new DriverError('timeout', `QEMU did not cancel the migration within ${end_timeout_ms / 1000} s`);
    await pause(20);
  }
}
