/**
 * The driver's features `migration` and `postcopy`. They apply migration.ts and postcopy.ts to the guests of
 * this host.
 */
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec, Migration, Postcopy } from '../../types.ts';
import type { ChangeCarrier } from '../capture/change-carrier.ts';
import { mirrorFromHere } from '../disks/mirroring.ts';
import { type GuestFiles, readGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { announce, command_timeout_ms, pause, qemuSaid, queryStatus } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import { diskNames } from '../hardware/guest-devices.ts';
import { type Networks, nicsArrived } from '../hardware/guest-nics.ts';
import { settleSize } from '../hardware/resize.ts';
import type { QmpClient } from '../qmp.ts';
import type { RescueMonitors } from '../rescue-monitor.ts';
import type { GuestStarter } from '../start.ts';
import { offerBlankDisks, takeOffer } from './blank-disks.ts';
import { abort, endpointOf, forgetKey, openEndpoint, send } from './migration.ts';
import { closeDisks } from './migration-disks.ts';
import { hasEnded, query } from './migration-info.ts';
import { isWhole, listenAgain, sendRest } from './postcopy.ts';
import type { SentGuests } from './sent-guests.ts';

const arrival_poll_ms = 10;

export interface MigrationDeps {
  readonly changes: Pick<ChangeCarrier, 'arriving'>;
  readonly sent: SentGuests;
  readonly guests: GuestProcesses;
  readonly starter: Pick<GuestStarter, 'incoming'>;
  readonly rescue: RescueMonitors;
  readonly networks: Networks;
  /** How long to wait for QEMU's monitor before disk mirroring is started on the target. */
  readonly mirror_timeout_ms: number;
  /** For tests: also migrate emulated guests live, instead of pausing them for the migration. */
  readonly live_emulated: boolean;
}

/**
 * Returns the specification with which the target of a migration must start its QEMU to match the running
 * guest.
 */
export function describeGuest(guests: GuestProcesses, name: string): Promise<GuestSpec> {
  return guests.monitor(name, async (client, files) => {
    const { guest, moves, capture } = await settleSize(client, files);
    if (moves)
      throw new DriverError(
        'unsupported',
        `the disks of ${name} are still being converted`,
        'try again later',
      );
    if (capture)
      throw new DriverError('unsupported', `the disks of ${name} are still being read`, 'try again later');
    if (guest.helper)
      throw new DriverError('unsupported', `${name} is running a helper image and cannot be migrated`);
    // Use the exact machine type, because the alias "pc" means a different machine in each version of QEMU.
    const type = await client.execute('qom-get', { path: '/machine', property: 'type' }, command_timeout_ms);
    const machine_version = String(type).replace(/-machine$/, '');
    // Omit `pauses_on_error` (whether a disk error pauses the guest) and `needs_threads`, which the target
    // host decides for itself. An older release would record the flags without obeying them.
    const disks = guest.disks.map(({ pauses_on_error: _pauses, needs_threads: _threads, ...disk }) => disk);
    return { ...guest, disks, hvparams: { ...guest.hvparams, machine_version } };
  });
}

/**
 * Completes the arrival of a migrated guest that has just resumed here. It connects the NICs, announces the
 * guest's new location to the switches, and clears `incoming` in the record.
 */
export async function finishArrival(
  { rescue, networks }: MigrationDeps,
  client: QmpClient,
  files: GuestFiles,
  onWarning: (text: string) => void,
): Promise<void> {
  // During post-copy the migration's TLS key is still needed, in case the connection has to be
  // re-established.
  if (hasEnded(await query(client))) {
    rescue.release(files);
    await forgetKey(files);
  }
  const record = await readGuestRecord(files);
  if (record?.incoming !== true) return;
  await nicsArrived(networks, record.guest, onWarning);
  await announce(client, command_timeout_ms);
  const { incoming: _incoming, ...own } = record;
  await writeGuestRecord(files, { ...own, paused: false });
}

/**
 * Returns why the target's QEMU failed to load the migrated state, or null if no failure was seen in time.
 * QEMU exits in that case. The source has already reported success by then, unless it uses a return path.
 */
async function loadProblem(guests: GuestProcesses, name: string, timeout_ms: number): Promise<string | null> {
  for (const deadline_ms = steadyMs() + timeout_ms; steadyMs() < deadline_ms; await pause(arrival_poll_ms)) {
    const status = await guests
      .monitor(name, (client) => queryStatus(client, command_timeout_ms))
      .catch(() => null);
    if (status !== null && status !== 'inmigrate') return null;
    if (!(await guests.exists(name))) return `QEMU exited${await qemuSaid(guests.files(name))}`;
  }
  return null;
}

export function createMigration(deps: MigrationDeps): Migration {
  const { guests, starter, rescue } = deps;
  return {
    receive: (guest, with_disks, host, port, postcopy = false, blank_disks = []) =>
      starter.incoming(guest, async (client, files) => {
        const disks = with_disks ? diskNames(guest.disks) : [];
        const multifd = String(guest.hvparams['migration_caps']).includes('multifd');
        const refusal = await openEndpoint(client, files, disks, host, port, postcopy, multifd);
        if (blank_disks.length > 0) await offerBlankDisks(files, blank_disks);
        // Changes are not tracked across a migration that copies the disks, because the copy would mark every
        // block as changed.
        if (!with_disks)
          await deps.changes.arriving(guest.name, client, async () => (await endpointOf(client, files)).key);
        if (postcopy && refusal === null) await rescue.hold(files);
        return refusal;
      }),
    endpoint: (name) =>
      guests.monitor(name, async (client, files) => ({
        ...(await endpointOf(client, files)),
        ...(await takeOffer(files)),
      })),
    async send(name, endpoint, limits, onProgress, signal) {
      const record = await guests.record(name);
      // QEMU's tracking of written pages is unreliable while it emulates the processor, so pages could be
      // lost.
      const live = limits.live && (record?.accel === 'kvm' || deps.live_emulated);
      const disks = diskNames(record?.guest.disks ?? []);
      const result = await send(
        guests.talkTo(name),
        guests.files(name),
        disks,
        endpoint,
        { ...limits, live },
        onProgress,
        signal,
      );
      await deps.sent.note(name);
      return result;
    },
    abort(name) {
      deps.sent.forget(name);
      return abort(guests.talkTo(name), guests.files(name));
    },
    loadProblem: (name, timeout_ms) => loadProblem(guests, name, timeout_ms),
    async arrive(name, timeout_ms, mirrors) {
      const deadline_ms = steadyMs() + timeout_ms;
      while (
        (await guests.monitor(name, (client) => queryStatus(client, command_timeout_ms))) === 'inmigrate'
      ) {
        if (steadyMs() > deadline_ms)
          throw new DriverError(
            'timeout',
            `the incoming migration of ${name} did not complete within ${timeout_ms / 1000} s`,
          );
        await pause(arrival_poll_ms);
      }
      await guests.monitor(name, closeDisks);
      if (mirrors.size > 0)
        await guests.monitor(
          name,
          (client, files) => mirrorFromHere(client, files, mirrors),
          deps.mirror_timeout_ms,
        );
    },
  };
}

export function createPostcopy({ guests, rescue }: MigrationDeps): Postcopy {
  return {
    sendRest: (name, ...given) => sendRest(guests.talkTo(name), guests.files(name), ...given),
    listenAgain(name) {
      const files = guests.files(name);
      // Bypass the guest's queue of operations, because the operation at its head may be waiting for QEMU's
      // main loop.
      return listenAgain(async (act) => await act(await rescue.hold(files)), files);
    },
    async isWhole(name, timeout_ms) {
      const is_whole = await isWhole(guests.talkTo(name), timeout_ms);
      if (is_whole) {
        rescue.release(guests.files(name));
        await forgetKey(guests.files(name));
      }
      return is_whole;
    },
  };
}
