/**
 * The driver of hypervisor `kvm`: one QEMU process per guest, started by the keeper (the host's supervisor
 * process) and controlled over QMP. This file only connects the parts; see guest-processes.ts, start.ts,
 * stop.ts and status.ts for their guarantees.
 */

import { existsSync } from 'node:fs';
import { readCpuTopology } from '../../process/cpu-topology.ts';
import { runCommand } from '../../process/run-command.ts';
import type { ProcessKeeper } from '../../process/types.ts';
import { type Capabilities, DriverError } from '../../types.ts';
import { linuxResources } from '../linux-resources.ts';
import type { ConsoleInfo, HypervisorDriver } from '../types.ts';
import { ChangeCarrier } from './capture/change-carrier.ts';
import { KvmCapture } from './capture/disk-capture.ts';
import { Destinations } from './destinations/destinations.ts';
import { createDeviceAddresses } from './device-addresses.ts';
import { createDiskMoves } from './disks/disk-moves.ts';
import { growDisk } from './disks/grow-disk.ts';
import { createMirroring } from './disks/mirroring.ts';
import { SkippedSyncWatch } from './disks/skipped-sync-watch.ts';
import { changeLimits } from './disks/throttle.ts';
import { dryStart } from './dry-start.ts';
import { checkFirmwarePackages } from './firmware/firmware-checks.ts';
import { secure_boot, variableTemplate } from './firmware/ovmf.ts';
import { exportTpmDisk } from './firmware/tpm.ts';
import { GuestAgents } from './guest-agent/guest-agents.ts';
import { isStartedPaused, readConsoleLog, readLastWords } from './guest-console.ts';
import { type GuestFiles, needGuestRecord } from './guest-directory.ts';
import { command_timeout_ms, isPausedByOthers, withMonitor } from './guest-monitor.ts';
import { GuestProcesses, guestName } from './guest-processes.ts';
import { ejectCdrom } from './hardware/eject.ts';
import { attachedNics, type Networks, nicsDown } from './hardware/guest-nics.ts';
import { withHardware } from './hardware/hardware-revision.ts';
import { KvmHotplug } from './hardware/hotplug.ts';
import { changeNicLimits } from './hardware/nic-limits.ts';
import { reattachUsb } from './hardware/passed-devices.ts';
import { KvmResize } from './hardware/resize.ts';
import { screenAddress, screenPort, spiceEndpoint } from './hardware/screen.ts';
import { type CpuModels, createCpuModels } from './host/cpu-support.ts';
import { checkHardware } from './host/hardware-check.ts';
import { cpuOf, createPlatformCheck } from './host/platform.ts';
import { createQemuChoice, type QemuChoice } from './host/qemu-choice.ts';
import { HangWatch } from './hung-storage/hang-watch.ts';
import { createOrphanCheck } from './hung-storage/orphans.ts';
import {
  createMigration,
  createPostcopy,
  describeGuest,
  finishArrival,
  type MigrationDeps,
} from './migration/migration-features.ts';
import { createSentGuests } from './migration/sent-guests.ts';
import { createPoolUsers } from './pool-users.ts';
import { createHardwareChoice, type HardwareChoice } from './profile/hardware-choice.ts';
import { createKvmRemains } from './remains.ts';
import { createRescueMonitors } from './rescue-monitor.ts';
import { resetOnce } from './reset.ts';
import { createBalloon } from './resources/balloon.ts';
import { checkNamedCpus, createCpuBinding } from './resources/cpu-binding.ts';
import { KvmUsage } from './resources/usage.ts';
import { checkAccount } from './sandbox/identity.ts';
import { followSockets } from './sandbox/sandbox.ts';
import { GuestStarter } from './start.ts';
import { checkFiles } from './start-checks.ts';
import { GuestStatus } from './status.ts';
import { cleanUp, type StopDeps, stopGuest, stopHelper } from './stop.ts';
import { validateKvmParameters } from './validate.ts';

export interface KvmDriverOptions {
  /** Holds the sockets, console logs and records of guests. It is created if missing. */
  readonly run_dir: string;
  /** Holds `spice.pem` and `spice-ca.pem`. The default is `run_dir`. */
  readonly spice_dir?: string;
  /**
   * The directory for the old contents of blocks that guests overwrite while a point-in-time view of their
   * disks is read, as for a backup. The default is `run_dir`.
   */
  readonly scratch_dir?: string;
  readonly keeper: ProcessKeeper;
  readonly network: Networks;
  /** The accelerator. With `auto`, the default, the driver tests whether KVM works. */
  readonly accel?: 'auto' | 'kvm' | 'tcg';
  /** True if guests may be emulated without a warning where KVM does not work, as in a test cluster. */
  readonly emulation_allowed?: boolean;
  /** How long a start may take, from spawning the process until the CPUs run. */
  readonly start_timeout_ms?: number;
  /** How long to wait for each guest's monitor when the guests are listed. */
  readonly query_timeout_ms?: number;
  /** How long to wait for a guest to release a disk, NIC or vCPU that is being unplugged. */
  readonly unplug_timeout_ms?: number;
  /** How long a move's new volume or a scratch file may leave all requests unanswered. */
  readonly destination_timeout_ms?: number;
  /** For tests: also migrate emulated guests live, instead of pausing them for the migration. */
  readonly live_emulated?: boolean;
  /** Receives background errors, which are retried. */
  readonly onWarning?: (text: string) => void;
}

/** The KVM driver implements every optional part of the interface. */
export type KvmDriver = Required<HypervisorDriver>;

const default_start_timeout_ms = 30_000;
const default_query_timeout_ms = 1_000;
/** For comparison, a Linux guest releases a device in about a third of a second. */
const default_unplug_timeout_ms = 20_000;

type HostChecks = Pick<
  KvmDriver,
  | 'capabilities'
  | 'accelerator'
  | 'validate'
  | 'checkPaths'
  | 'checkHardware'
  | 'checkPlatform'
  | 'cpuSupport'
  | 'dryStart'
>;

async function capabilities(choice: QemuChoice, networks: Networks): Promise<Capabilities> {
  let qemu: string;
  try {
    qemu = await choice.qemu({});
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    return { available: false, reason: `${error.message}; ${error.hint}`, details: {} };
  }
  // Use the long start timeout, so that a busy host that could still start a guest in time does not refuse a
  // failover.
  const { stdout } = await runCommand([qemu, '--version'], { timeout_ms: default_start_timeout_ms });
  const { accel, reason } = await choice.accelerator(qemu, {});
  const version = stdout.split('\n')[0] ?? '';
  const details = { qemu, version, accel, accel_reason: reason, network: [...networks.keys()] };
  return { available: true, reason: '', details };
}

/** Builds the driver's methods that check what this host could run. None of them affects a guest. */
function hostChecks(
  options: KvmDriverOptions,
  choice: QemuChoice,
  models: CpuModels,
  hardware: HardwareChoice,
): HostChecks {
  const checkPlatform = createPlatformCheck(options.run_dir);
  return {
    capabilities: () => capabilities(choice, options.network),
    accelerator() {
      const known = choice.known();
      const emulation_allowed = options.emulation_allowed === true || options.accel === 'tcg';
      return known && { ...known, emulation_allowed };
    },
    validate(hvparams) {
      validateKvmParameters(hvparams);
      screenAddress(hvparams);
      checkNamedCpus(hvparams, readCpuTopology());
    },
    async checkPaths(hvparams) {
      // A start ignores the initrd of a guest that boots from its disk.
      const used = hvparams['kernel_path'] === '' ? { ...hvparams, initrd_path: '' } : hvparams;
      await checkFiles({ name: 'the instance', hvparams: used, disks: [] });
      await checkAccount(hvparams);
      if (hvparams['kvm_path']) await choice.qemu(hvparams);
    },
    checkHardware,
    async checkPlatform(hvparams, running) {
      await checkFirmwarePackages(hvparams);
      const qemu = await choice.qemu(hvparams);
      const { accel } = await choice.accelerator(qemu, hvparams);
      await checkPlatform(qemu, accel, await models.resolve(hvparams), running);
    },
    cpuSupport: models.support,
    async dryStart(guest) {
      await checkFiles({ ...withHardware(guest), disks: [] });
      screenAddress(guest.hvparams);
      return (await dryStart(choice, await models.decide(await hardware.forBoot(guest)))).unchecked;
    },
  };
}

function screenOf({ screen }: GuestFiles, name: string): ConsoleInfo {
  if (existsSync(screen)) return { kind: 'unix', path: screen, message: '' };
  return { kind: 'none', path: '', message: `instance ${name} has no graphical console on this host` };
}

function consoleOf(guests: GuestProcesses, starter: GuestStarter, name: string): ConsoleInfo {
  if (starter.isStarting(name))
    return { kind: 'starting', path: '', message: `instance ${name} is still being started` };
  const { serial } = guests.files(name);
  if (existsSync(serial)) return { kind: 'unix', path: serial, message: '' };
  const message = `instance ${name} does not run on this host, or has no serial console (hypervisor parameter serial_console)`;
  return { kind: 'none', path: '', message };
}

/**
 * Returns the running guests with their PIDs, their settings (which name the host CPUs that they use), and
 * the UID that each has taken from the pool of UIDs for QEMU.
 */
async function claims(guests: GuestProcesses) {
  return await Promise.all(
    (await guests.all()).map(async (process) => {
      const name = guestName(process);
      const record = await guests.record(name);
      const guest = record?.guest ?? { name, vcpus: 0, memory_mib: 0, hvparams: {} };
      return { pid: process.pid, uid: record?.uid, guest };
    }),
  );
}

export function createKvmDriver(options: KvmDriverOptions): KvmDriver {
  const { run_dir, network: networks, spice_dir = run_dir, onWarning = () => undefined } = options;
  const timeout_ms = options.start_timeout_ms ?? default_start_timeout_ms;
  const hangs: HangWatch = new HangWatch({
    keeper: options.keeper,
    statsOf: (kept) => guests.stats.of(kept.pid, guests.files(guestName(kept)).stats_qmp),
    disconnect: (guest) => nicsDown(networks, guest),
    onWarning,
  });
  const guests: GuestProcesses = new GuestProcesses(run_dir, options.keeper, hangs);
  const choice = createQemuChoice(run_dir, options.accel ?? 'auto', options.emulation_allowed);
  const models = createCpuModels(run_dir, choice, onWarning);
  const hardware = createHardwareChoice(run_dir, onWarning);
  const cpus = createCpuBinding({ onWarning, running: () => claims(guests) });
  const users = createPoolUsers(async () => (await claims(guests)).map(({ uid }) => uid));
  const isOrphaned = createOrphanCheck();
  const rescue = createRescueMonitors();
  const status = new GuestStatus(guests, options.query_timeout_ms ?? default_query_timeout_ms);
  const changes = new ChangeCarrier(guests, onWarning);
  const starter = new GuestStarter({
    changes,
    guests,
    status,
    networks,
    choice,
    models,
    hardware,
    cpus,
    users,
    spice_dir,
    timeout_ms,
  });
  const hotplug = new KvmHotplug(guests, networks, options.unplug_timeout_ms ?? default_unplug_timeout_ms);
  const agents = new GuestAgents(guests, onWarning);
  const stopping: StopDeps = { agents, changes, guests, status, networks };
  const resize = new KvmResize(guests, options.unplug_timeout_ms ?? default_unplug_timeout_ms);
  const destinations = new Destinations(run_dir, options.keeper, options.destination_timeout_ms);
  const capture = new KvmCapture(guests, options.scratch_dir ?? run_dir, changes, destinations);
  const usage = new KvmUsage(guests);
  const sync_watch = new SkippedSyncWatch(guests);
  const live_emulated = options.live_emulated === true;
  const sent = createSentGuests(guests);
  const migrating: MigrationDeps = {
    changes,
    sent,
    guests,
    starter,
    rescue,
    networks,
    mirror_timeout_ms: timeout_ms,
    live_emulated,
  };

  return {
    name: 'kvm',
    ...hostChecks(options, choice, models, hardware),
    resources: linuxResources,
    variableTemplate,
    secure_boot,
    start: (guest, how) => starter.boot(guest, how),
    stop: (name, ...how) => sent.quit(name).then(() => stopGuest(stopping, name, ...how)),
    endHelper: (name, id, stop_timeout_ms) => stopHelper(stopping, name, id, stop_timeout_ms),
    cleanup: (name) => cleanUp(stopping, name),
    remains: createKvmRemains(run_dir, guests, networks),
    reset: (name, key) =>
      guests.monitor(name, (client, files) => {
        // Close the connection that is kept open for rescuing a stalled migration. It and the reset both use
        // QEMU's second monitor, which serves one client at a time.
        rescue.release(files);
        return resetOnce(client, files, key, command_timeout_ms);
      }),
    pause: (name, pause_timeout_ms) => status.pause(name, pause_timeout_ms),
    resume: (name, warn = onWarning) =>
      status.resume(name, async (client, files) => {
        await exportTpmDisk(client, files);
        await finishArrival(migrating, client, files, warn);
      }),
    whilePaused: (name, limit_ms, act) => status.whilePausedBetweenTurns(name, limit_ms, act),
    hasOrphan: (name) => isOrphaned(guests.files(name).qemu_log),
    retryWrites: (name) => status.retryWrites(name),
    endHalt: (name, isAllowed) => status.endHalt(name, isAllowed),
    async list() {
      void capture.removeLeftovers();
      const processes = await guests.all();
      cpus.follow(processes);
      hangs.forgetAllBut(processes);
      guests.stats.closeAllBut(processes);
      status.forgetAllBut(processes);
      await agents.forgetAllBut(processes);
      return await Promise.all(
        processes.map(async (process) => {
          const record = await guests.record(guestName(process));
          if (record !== null)
            void followSockets(guests.files(record.guest.name), record).catch((error: unknown) =>
              onWarning(String(error)),
            );
          const info = await status.info(process, record);
          if (!process.frozen && info.state !== 'killed')
            void capture.sweep(info.name, record).catch((error: unknown) => onWarning(String(error)));
          if (info.state === 'running') agents.follow(process, record);
          if (info.state === 'running')
            await hotplug
              .restoreReleased(info.name, record)
              .then(() => resize.follow(info.name, record))
              .catch((error: unknown) => onWarning(String(error)));
          return info;
        }),
      );
    },
    addresses: createDeviceAddresses(guests, async (guest) =>
      dryStart(choice, await models.decide(await hardware.forBoot(guest))),
    ),
    describe: (name) => agents.thawForMigration(name).then(() => describeGuest(guests, name)),
    details: () => agents.details(),
    usage: () => usage.read(),
    skippingSyncs: () => sync_watch.names(),
    freeze: agents,
    capture,
    platformOf: (name) =>
      guests.monitor(name, async (client, files) => ({
        accel: (await needGuestRecord(files)).accel,
        ...(await cpuOf(client)),
      })),
    async growDisk(name, disk, size_bytes) {
      const disks = (await guests.record(name))?.guest.disks ?? [];
      await guests.monitor(name, (client) => growDisk(client, disks, disk, size_bytes));
    },
    limitDisks: (name, limits) =>
      guests.monitor(name, (client, files) => changeLimits(client, files, limits)),
    attachedNics: () => attachedNics(guests),
    limitNics: (name, rates) =>
      guests.turns.take(name, () => changeNicLimits(networks, guests.files(name), rates)),
    console: (name) => consoleOf(guests, starter, name),
    screen: (name) => screenOf(guests.files(name), name),
    async spice(name) {
      const files = guests.files(name);
      const { hvparams } = (await needGuestRecord(files)).guest;
      if (!hvparams['spice_bind']) return null;
      const port = await withMonitor(files, command_timeout_ms, (client) =>
        screenPort(client, hvparams, command_timeout_ms),
      );
      return port === null ? null : spiceEndpoint(hvparams, port, spice_dir);
    },
    consoleLog: (name, most_bytes) => readConsoleLog(guests.files(name), most_bytes),
    lastWords: async (name) => readLastWords(guests.files(name), await guests.exists(name)),
    eject: (name) => guests.monitor(name, ejectCdrom),
    isStartedPaused: (name) => guests.monitor(name, isStartedPaused),
    isPausedByAdministrator: (name) =>
      guests.monitor(
        name,
        async (client, files) =>
          (await isStartedPaused(client, files)) ||
          (await isPausedByOthers(client, files, command_timeout_ms)),
      ),
    migration: createMigration(migrating),
    postcopy: createPostcopy(migrating),
    hotplug,
    reattachUsb: (name, device) => reattachUsb(guests, name, device),
    resize,
    balloon: createBalloon(guests),
    diskMoves: createDiskMoves(guests, status, destinations),
    mirror: createMirroring(guests, status, timeout_ms, run_dir),
  };
}
