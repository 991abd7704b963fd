/**
 * Stops guests. A kill never waits for a guest that is slow to shut down, and a guest counts as gone only
 * when the keeper, the host's supervisor process, has confirmed that its process ended. QEMU is never asked
 * to `quit`, because that hangs on a stalled disk, whereas SIGKILL works.
 */

import { rm } from 'node:fs/promises';
import type { MirrorJob } from '../../mirror/types.ts';
import { steadyMs } from '../../process/steady-clock.ts';
import type { KeptProcess } from '../../process/types.ts';
import { DriverError } from '../../types.ts';
import { stillRunning } from '../errors.ts';
import type { GuestSpec } from '../types.ts';
import { type ChangeCarrier, save_timeout_ms } from './capture/change-carrier.ts';
import { pauseAndReport } from './disks/replica-disks.ts';
import type { GuestAgents } from './guest-agent/guest-agents.ts';
import { removeSockets } from './guest-directory.ts';
import { command_timeout_ms, pause, queryStatus, withMonitor } from './guest-monitor.ts';
import { type GuestProcesses, guestIdentity } from './guest-processes.ts';
import { type Networks, nicsDown } from './hardware/guest-nics.ts';
import type { QmpClient } from './qmp.ts';
import type { GuestStatus } from './status.ts';

/**
 * The shutdown request is repeated at this interval, as in Ganeti, because a guest that is still booting
 * misses it.
 */
const powerdown_interval_ms = 5_000;
const powerdown_poll_ms = 100;
const state_poll_ms = 300;
/**
 * How long a responsive guest agent gets to accept the shutdown. After that, the ACPI power button is
 * pressed.
 */
const agent_timeout_ms = 2_000;
/**
 * How long a guest gets to pause and report the state of its replicas. After that, it is killed without a
 * report.
 */
const report_timeout_ms = 5_000;

export interface StopDeps {
  readonly changes: Pick<ChangeCarrier, 'isTracked' | 'saveAndKill' | 'cleanUp'>;
  readonly guests: GuestProcesses;
  readonly agents: Pick<GuestAgents, 'find'>;
  readonly status: Pick<GuestStatus, 'currentState' | 'forget'>;
  readonly networks: Networks;
}

/** Sends a command if the guest is running. Resolves with false if the guest is paused and cannot react. */
function tellRunningGuest(
  guests: GuestProcesses,
  name: string,
  timeout_ms: number,
  tell: (client: QmpClient) => Promise<unknown>,
): Promise<boolean> {
  return guests.turns.take(name, async () => {
    try {
      return await withMonitor(guests.files(name), timeout_ms, async (client) => {
        const state = await queryStatus(client, timeout_ms);
        if (state === 'running') await tell(client);
        // A guest at the end of a migration also counts as able to react. It will continue here or on the
        // target, and killing it now could end it on both hosts.
        return ['running', 'shutdown', 'finish-migrate', 'postmigrate'].includes(state);
      });
    } catch (error) {
      // QEMU may have exited or may hang. The caller finds out which, and a kill needs no monitor.
      if (!(error instanceof DriverError)) throw error;
      return true;
    }
  });
}

interface PowerOffRequest {
  readonly name: string;
  readonly pid: number;
  readonly left_ms: number;
  /**
   * If true, QEMU keeps running after the guest has powered off, so that the state of its mirrored disks and
   * the dirty bitmaps for its next backup can be read.
   */
  readonly keep_qemu: boolean;
  readonly is_first: boolean;
  /** Aborted when nobody waits for the guest any more. */
  readonly signal: AbortSignal;
}

/**
 * Asks the guest to power off, through the guest agent and the ACPI power button. The button is skipped only
 * in the first request, and only if a responsive guest agent accepts the shutdown. Otherwise the guest agent
 * is asked in the background, so that it delays nothing. Resolves with false if the guest is paused and
 * cannot react.
 */
async function askToPowerOff({ guests, agents }: StopDeps, request: PowerOffRequest): Promise<boolean> {
  const { name, pid, left_ms, keep_qemu, is_first, signal } = request;
  const timeout_ms = Math.min(command_timeout_ms, left_ms);
  const found = await agents.find(name);
  const agent = found?.pid === pid ? found : null;
  const agent_first = is_first && agent?.answering === true;
  const pressButton = (client: QmpClient) => client.execute('system_powerdown', undefined, timeout_ms);
  const reacts = await tellRunningGuest(guests, name, timeout_ms, async (client) => {
    if (keep_qemu) await client.execute('set-action', { shutdown: 'pause' }, timeout_ms);
    if (!agent_first) await pressButton(client);
  });
  if (!reacts) return false;
  const accepted = agent?.shutDown(signal);
  if (!agent_first) return true;
  if (await Promise.race([accepted, pause(Math.min(agent_timeout_ms, left_ms / 2))])) return true;
  // The guest may have powered off and been started again in the meantime.
  if ((await guests.find(name))?.pid === pid) await tellRunningGuest(guests, name, timeout_ms, pressButton);
  return true;
}

/**
 * Asks the guest to power off until it has, or until `timeout_ms` is over. It does not wait for a paused or
 * hung guest.
 */
async function powerDown(
  deps: StopDeps,
  name: string,
  timeout_ms: number,
  keep_qemu: boolean,
): Promise<void> {
  const { guests, status } = deps;
  const deadline_ms = steadyMs() + timeout_ms;
  const pid = (await guests.find(name))?.pid;
  const guest = (await guests.record(name))?.guest;
  const waiting = new AbortController();
  let is_first = true;
  let ask_at_ms = steadyMs();
  let poll_at_ms = ask_at_ms;
  try {
    for (;;) {
      const process = await guests.find(name);
      const left_ms = deadline_ms - steadyMs();
      if (process === undefined || process.pid !== pid || left_ms <= 0) return;
      const hang = guests.hangs?.observe(process, guest);
      if (hang?.state === 'killed' || (hang?.is_blocked && hang.storage_hang === 'hung')) return;
      if (steadyMs() >= ask_at_ms) {
        ask_at_ms = steadyMs() + powerdown_interval_ms;
        const request = { name, pid, left_ms, keep_qemu, is_first, signal: waiting.signal };
        const reacts = !process.frozen && (await askToPowerOff(deps, request));
        if (!reacts && (is_first || (await status.currentState(name, null)) === 'shutdown')) return;
        is_first = false;
      } else if (keep_qemu && steadyMs() >= poll_at_ms) {
        poll_at_ms = steadyMs() + state_poll_ms;
        if ((await status.currentState(name, null)) === 'shutdown') return;
      }
      await pause(Math.min(powerdown_poll_ms, left_ms));
    }
  } finally {
    waiting.abort();
  }
}

const isMirrored = ({ disks }: GuestSpec): boolean => disks.some(({ mirror }) => mirror !== undefined);

/**
 * Pauses a guest, reads the state of its replicas and its bitmaps, and kills it. The guest's lock is held
 * throughout, so that nothing can resume it.
 */
function reportAndKill(
  { guests, changes }: StopDeps,
  guest: GuestSpec,
  pid: number,
  stop_token?: string,
): Promise<readonly MirrorJob[]> {
  const { name } = guest;
  return guests.turns.take(name, async () => {
    // The lock may have been granted only after the caller stopped waiting, so check that this is still the
    // same process.
    if ((await guests.find(name))?.pid !== pid) return [];
    const asked = withMonitor(guests.files(name), command_timeout_ms, (client) =>
      pauseAndReport(client, guest),
    );
    const jobs = await asked.catch((error: unknown): readonly MirrorJob[] => {
      if (!(error instanceof DriverError)) throw error;
      return [];
    });
    // Do not pause a mirrored guest here. It is already paused, unless pausing would have blocked on a
    // stalled replica.
    await changes.saveAndKill(name, !isMirrored(guest), stop_token);
    return jobs;
  });
}

export async function stopGuest(
  deps: StopDeps,
  name: string,
  timeout_ms: number,
  pause_first: boolean = timeout_ms > 0,
  stop_token?: string,
  max_epoch?: number,
): Promise<readonly MirrorJob[]> {
  const { guests, status, networks } = deps;
  const before = await guests.find(name);
  const guest = (await guests.record(name))?.guest;
  const tracked = deps.changes.isTracked(name);
  const reports = tracked || (guest !== undefined && isMirrored(guest));
  const report_limit_ms = report_timeout_ms + (tracked ? save_timeout_ms : 0);
  if (before !== undefined && timeout_ms > 0) await powerDown(deps, name, timeout_ms, reports);
  const left = pause_first && reports ? await guests.find(name) : undefined;
  const jobs =
    guest !== undefined && left !== undefined && left.pid === before?.pid && !left.frozen
      ? await Promise.race([
          reportAndKill(deps, guest, left.pid, stop_token),
          pause(report_limit_ms).then(() => []),
        ])
      : [];
  const isSuccessor = (process: KeptProcess | undefined): boolean =>
    process !== undefined && max_epoch !== undefined && guestIdentity(process).epoch > max_epoch;
  // Kill without taking the guest's lock, because its holder may be waiting for a guest that does not answer.
  const now = await guests.find(name);
  if (isSuccessor(now)) return jobs;
  if (now !== undefined && (timeout_ms === 0 || now.pid === before?.pid)) await guests.kill(name);
  await guests.turns.take(name, async () => {
    if (await guests.exists(name)) {
      // It was started again in the meantime, so only a forced stop applies to it.
      if (timeout_ms !== 0 || isSuccessor(await guests.find(name))) return;
      await guests.kill(name);
    }
    status.forget(name);
    const record = await guests.record(name);
    if (record !== null) await nicsDown(networks, record.guest);
    await removeSockets(guests.files(name));
  });
  return jobs;
}

export async function stopHelper(
  deps: StopDeps,
  name: string,
  id: string,
  timeout_ms: number,
): Promise<void> {
  const { guests, networks } = deps;
  if ((await guests.record(name))?.guest.helper?.id === id) await powerDown(deps, name, timeout_ms, false);
  // Check and kill under the same lock. The helper is a temporary guest that runs OS scripts under the
  // instance's name, and the instance's regular guest may be started at any time after the helper's job.
  await guests.turns.take(name, async () => {
    const guest = (await guests.record(name))?.guest;
    if (guest?.helper?.id !== id) return;
    await guests.kill(name);
    await nicsDown(networks, guest);
    await removeSockets(guests.files(name));
  });
}

export function cleanUp({ guests, changes, networks }: StopDeps, name: string): Promise<void> {
  return guests.turns.take(name, async () => {
    const files = guests.files(name);
    if (await guests.exists(name)) throw stillRunning(name);
    const record = await guests.record(name);
    if (record !== null) await nicsDown(networks, record.guest);
    await removeSockets(files);
    await changes.cleanUp(name);
    await rm(files.directory, { recursive: true, force: true });
  });
}
