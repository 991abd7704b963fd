/**
 * Guests in QEMU, one process each, kept by the process keeper and spoken to over QMP. What counts is which processes
 * really exist; the record beside them only tells what they were started with. Acts on one guest take turns, but no
 * pause or kill ever waits for a guest that takes its time to shut down. A guest is said to be gone only when the
 * keeper has proven it, and is never asked to `quit`: on a stalled disk that hangs all of QEMU, while SIGKILL works.
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { changesUser, isConfined, isUrl } from '../../../config/hypervisors/kvm-values.ts';
import type { MirrorJob } from '../../mirror/types.ts';
import type { NetworkDriver } from '../../network/types.ts';
import { readCpuTopology } from '../../process/cpu-topology.ts';
import { default_path } from '../../process/program-path.ts';
import { runCommand } from '../../process/run-command.ts';
import { createTurns } from '../../process/turns.ts';
import type { KeptProcess, ProcessKeeper } from '../../process/types.ts';
import { filesFor, isHanging } from '../../storage/storage-files.ts';
import { DriverError } from '../../types.ts';
import type { GuestInfo, GuestMirror, GuestSpec, HypervisorDriver } from '../types.ts';
import { balloon, memoryOf } from './balloon.ts';
import { confine } from './confinement.ts';
import { checkNamedCpus, createCpuBinding } from './cpu-binding.ts';
import { dryStart } from './dry-start.ts';
import { fullDisks, io_error } from './full-disks.ts';
import { growDisk } from './grow-disk.ts';
import { isStartedPaused, readConsoleLog } from './guest-console.ts';
import { diskNames, withQueues } from './guest-devices.ts';
import {
  boundConsoleLog,
  type GuestFiles,
  guestFiles,
  readGuestRecord,
  removeSockets,
  writeGuestRecord,
} from './guest-directory.ts';
import {
  announce,
  firstContact,
  goesOnByItself,
  guestState,
  pause,
  queryStatus,
  withMonitor,
} from './guest-monitor.ts';
import { withHardware } from './hardware-revision.ts';
import { asBooted } from './helper-guest.ts';
import { createHotplug } from './hotplug.ts';
import { kvmArguments } from './kvm-arguments.ts';
import { doorOf, forgetKey, openDoor, send, stay, type Talk } from './migration.ts';
import { closeDisks } from './migration-disks.ts';
import { hasEnded, query } from './migration-info.ts';
import { plugProblem, withSlots } from './pci-slots.ts';
import { cpuOf, createPlatformCheck } from './platform.ts';
import { createPoolUsers } from './pool-users.ts';
import { isWhole, listenAgain, sendRest } from './postcopy.ts';
import { createQemuChoice } from './qemu-choice.ts';
import type { QmpClient } from './qmp.ts';
import {
  beginReplicas,
  dropReplica,
  failedDisks,
  replicasOf,
  resumeReplica,
  standStill,
  withRenewed,
} from './replica-disks.ts';
import { createRescueMonitors } from './rescue-monitor.ts';
import { resetOnce } from './reset.ts';
import { prepareScreen, screenAddress, screenPort } from './screen.ts';
import { validateKvmParameters } from './validate.ts';

export interface KvmDriverOptions {
  /** Sockets, console logs and records of the guests of this host; made if missing. */
  readonly run_dir: string;
  /** Has `spice.pem` and `spice-ca.pem`. Absent: `run_dir`. */
  readonly spice_dir?: string;
  readonly keeper: ProcessKeeper;
  /** By NIC mode. */
  readonly network: ReadonlyMap<string, NetworkDriver>;
  /** `auto` (the default) finds out by trying. */
  readonly accel?: 'auto' | 'kvm' | 'tcg';
  /** Guests may be emulated where KVM does not work, as in a lab, and nobody is warned of it. */
  readonly emulation_allowed?: boolean;
  /** From the process's start to running CPUs. */
  readonly start_timeout_ms?: number;
  /** For each guest when they are listed. */
  readonly query_timeout_ms?: number;
  /** For a guest to let go of a disk or NIC that is taken from it while it runs. */
  readonly unplug_timeout_ms?: number;
  /** Sends emulated guests while they run, too. For tests. */
  readonly live_emulated?: boolean;
  /** What went wrong behind the scenes, and is tried again. */
  readonly onWarning?: (text: string) => void;
}

const name_prefix = 'guest/';
const default_start_timeout_ms = 30_000;
const default_query_timeout_ms = 1_000;
const command_timeout_ms = 5_000;
/** Linux takes a third of a second. */
const default_unplug_timeout_ms = 20_000;
const kill_timeout_ms = 10_000;
/** Ganeti asks again every five seconds: a guest that still boots does not hear the first time. */
const powerdown_interval_ms = 5_000;
const powerdown_poll_ms = 100;
const off_look_interval_ms = 300;
/** For a guest to stand still and say how its replicas stand: then it is ended without. */
const still_timeout_ms = 5_000;
const console_check_interval_ms = 60_000;
const arrival_poll_ms = 10;
const image_lock_hint =
  'make sure that no other process uses the image; on NFS the lock of a dead host stays until the server releases it (docs/kvm.md)';

/** Where a copy of a guest waits for its state. */
interface Listen {
  readonly with_disks: boolean;
  readonly host: string;
  readonly port: number;
  /** All of its memory need not be there when it goes on. */
  readonly postcopy: boolean;
}

function parseTag(tag: string): { readonly uuid: string; readonly epoch: number } {
  const at = tag.lastIndexOf(':');
  return { uuid: tag.slice(0, at), epoch: Number(tag.slice(at + 1)) };
}

function checkSize(guest: GuestSpec): void {
  for (const [what, value, least] of [
    ['memory_mib', guest.memory_mib, 1],
    ['vcpus', guest.vcpus, 1],
    ['epoch', guest.epoch, 0],
  ] as const) {
    if (Number.isInteger(value) && value >= least) continue;
    throw new DriverError(
      'invalid',
      `${what} ${value} of ${guest.name}: expected a whole number from ${least}`,
    );
  }
}

/** Names the first file that the guest needs and that is not there. */
async function checkFiles(guest: Pick<GuestSpec, 'name' | 'hvparams' | 'disks' | 'helper'>): Promise<void> {
  const parameters = [
    'kernel_path',
    'initrd_path',
    'cdrom_image_path',
    'cdrom2_image_path',
    'floppy_image_path',
    'vnc_password_file',
  ];
  const wanted = [
    ...parameters.map((name) => [`hypervisor parameter ${name}`, guest.hvparams[name]] as const),
    ['helper image', guest.helper?.image] as const,
    ...guest.disks.map((disk, index) => [`disk ${index}`, disk.path] as const),
  ];
  for (const [what, path] of wanted) {
    if (typeof path !== 'string' || path === '' || isUrl(path)) continue;
    await filesFor(path)
      .access(path)
      .catch((error: NodeJS.ErrnoException) => {
        const problem = error.code === 'ENOENT' ? 'no such file' : error.message;
        throw new DriverError(
          isHanging(error) ? 'timeout' : 'not-found',
          `${what} of ${guest.name}: "${path}": ${problem}`,
        );
      });
  }
}

/** Creates the driver of hypervisor `kvm`. */
export function createKvmDriver(options: KvmDriverOptions): HypervisorDriver {
  const { run_dir, keeper, network } = options;
  const start_timeout_ms = options.start_timeout_ms ?? default_start_timeout_ms;
  const query_timeout_ms = options.query_timeout_ms ?? default_query_timeout_ms;
  const choice = createQemuChoice(run_dir, options.accel ?? 'auto', options.emulation_allowed);
  const checkPlatform = createPlatformCheck(run_dir);
  const rescue = createRescueMonitors();
  const turns = createTurns();
  const last_state = new Map<string, GuestInfo['state']>();
  /** What else their monitors said last. */
  const last_seen = new Map<string, Pick<GuestInfo, 'memory_mib' | 'screen_port'>>();
  /** Of guests that stand still because of them. */
  const full_disks = new Map<string, readonly number[]>();
  const failed_disks = new Map<string, readonly string[]>();
  /** Guests that were told to run, or seen to, since they were last told to stand still. */
  const may_run = new Set<string>();
  /** Guests that may be listed, and not have made their sockets yet. */
  const starting = new Set<string>();
  const console_checked_ms = new Map<string, number>();

  const onWarning = options.onWarning ?? (() => undefined);
  /** What is tried again with the next look. */
  const warn = (error: unknown): void => onWarning(String(error));

  const cpus = createCpuBinding({
    onWarning,
    running: async () => await Promise.all((await guestProcesses()).map(withSpec)),
  });

  const users = createPoolUsers(async () =>
    (await Promise.all((await guestProcesses()).map(withSpec))).map(({ uid }) => uid),
  );

  async function guestProcesses(): Promise<readonly KeptProcess[]> {
    return (await keeper.list()).filter((process) => process.name.startsWith(name_prefix));
  }

  async function withSpec({ name: kept_name, pid }: KeptProcess) {
    const name = kept_name.slice(name_prefix.length);
    const record = await readGuestRecord(guestFiles(run_dir, name));
    return { pid, uid: record?.uid, guest: record?.guest ?? { name, vcpus: 0, memory_mib: 0, hvparams: {} } };
  }

  async function kept(name: string): Promise<KeptProcess | undefined> {
    return (await keeper.list()).find((process) => process.name === `${name_prefix}${name}`);
  }

  /** Runs `act` over QMP on a guest that exists, in its turn. */
  function onGuest<T = void>(
    name: string,
    timeout_ms: number,
    act: (client: QmpClient, files: GuestFiles) => Promise<T>,
  ): Promise<T> {
    return turns.take(name, async () => {
      const files = guestFiles(run_dir, name);
      if ((await kept(name)) === undefined) {
        throw new DriverError('not-found', `instance ${name} does not run on this host`);
      }
      return withMonitor(files, timeout_ms, (client) => act(client, files));
    });
  }

  function networkOf(mode: string): NetworkDriver {
    const driver = network.get(mode);
    if (driver !== undefined) return driver;
    throw new DriverError(
      'unsupported',
      `NIC mode "${mode}": expected one of ${[...network.keys()].join(', ')}`,
    );
  }

  const hotplug = createHotplug({
    networkOf,
    timeout_ms: options.unplug_timeout_ms ?? default_unplug_timeout_ms,
    async onGuest(name, act) {
      if ((await kept(name)) !== undefined) await onGuest(name, command_timeout_ms, act);
    },
  });

  async function nicsDown(guest: GuestSpec): Promise<void> {
    for (const nic of guest.nics) await networkOf(nic.mode).down(guest.name, nic);
  }

  /** From a process that exists to running CPUs (or proven stopped ones). Finishes what a dead agent had begun, too. */
  async function confirm(guest: GuestSpec, files: GuestFiles, paused: boolean): Promise<void> {
    const client = await firstContact(
      files,
      start_timeout_ms,
      async () => (await kept(guest.name)) !== undefined,
    );
    try {
      await cpus.bind(guest);
      // As it was begun: where its replicas are is in its record.
      const disks = (await readGuestRecord(files))?.guest.disks ?? guest.disks;
      if ((await queryStatus(client, command_timeout_ms)) === 'prelaunch') await beginReplicas(client, disks);
      if (paused) return;
      // One whose disk was full stands still with its write. Who starts it has made room.
      if (['prelaunch', 'io-error'].includes(await queryStatus(client, command_timeout_ms))) {
        await client.execute('cont', undefined, command_timeout_ms);
        may_run.add(guest.name);
      }
      if ((await queryStatus(client, command_timeout_ms)) === 'prelaunch') {
        throw new DriverError('failed', 'QEMU accepted "cont" but did not begin to run');
      }
    } finally {
      client.close();
    }
  }

  /**
   * @param incoming where a copy that is sent its state opens its door; null: it boots
   * Answers why such a copy must have all of its memory before it goes on; null: it need not, or was not to.
   */
  async function start(guest: GuestSpec, paused: boolean, incoming: Listen | null): Promise<string | null> {
    const files = guestFiles(run_dir, guest.name);
    validateKvmParameters(guest.hvparams);
    const running = await kept(guest.name);
    const begun = () =>
      incoming === null
        ? confirm(guest, files, paused).then(() => null)
        : confirmDoor(guest, files, incoming);
    if (running !== undefined) {
      const { uuid, epoch } = parseTag(running.tag);
      const same = uuid === guest.uuid && epoch === guest.epoch;
      const record = same ? await readGuestRecord(files) : null;
      if (same && record?.guest.helper?.id !== guest.helper?.id)
        throw new DriverError('exists', `${guest.name} runs already, from another image`, 'stop it first');
      const waits = record?.incoming === true;
      if (waits && incoming === null)
        throw new DriverError('exists', `${guest.name} is here to be sent its state`, 'clean it up first');
      if (same) return await begun();
      const message = `${guest.name} runs already as ${uuid} in epoch ${epoch}, not as ${guest.uuid} in epoch ${guest.epoch}`;
      throw new DriverError('exists', message, 'stop that one first');
    }
    failed_disks.delete(guest.name);
    last_seen.delete(guest.name);
    checkSize(guest);
    await checkFiles(guest);
    for (const nic of guest.nics) networkOf(nic.mode);
    const qemu = await choice.qemu(guest.hvparams);
    const { accel } = await choice.accelerator(qemu, guest.hvparams);

    // A record of an earlier start may name taps that were never taken down.
    const former = await readGuestRecord(files);
    if (former !== null) await nicsDown(former.guest);
    const waits = incoming === null ? {} : ({ incoming: true } as const);
    const record = { version: 1, guest, paused, ...waits, accel } as const;
    await writeGuestRecord(files, record);
    await removeSockets(files);
    await forgetKey(files);
    await boundConsoleLog(files);
    try {
      starting.add(guest.name);
      const uid = guest.hvparams['security_model'] === 'pool' ? await users.claim(guest) : null;
      if (uid !== null) await writeGuestRecord(files, { ...record, uid });
      const bound = await cpus.claim(guest);
      const taps: (string | null)[] = [];
      for (const nic of guest.nics.map((each) => withQueues(guest.hvparams, each))) {
        const driver = networkOf(nic.mode);
        const prepared = incoming === null ? undefined : await driver.prepare?.(guest.name, nic);
        taps.push((prepared ?? (await driver.up(guest.name, nic, guest.tags))).ifname);
      }
      const confined = await confine(qemu, guest.hvparams, files, uid);
      const screen = await prepareScreen(guest, files, options.spice_dir ?? run_dir);
      await keeper.spawn({
        name: `${name_prefix}${guest.name}`,
        tag: `${guest.uuid}:${guest.epoch}`,
        argv: [
          ...bound,
          ...kvmArguments({ qemu, accel, guest, files, taps, incoming: incoming !== null }),
          ...screen,
          ...confined,
        ],
        env: { PATH: default_path, LC_ALL: 'C' },
        cwd: isConfined(guest.hvparams) ? files.jail : '/',
        log_file: files.qemu_log,
        protected: guest.protected,
        untied: changesUser(guest.hvparams),
      });
      return await begun();
    } catch (error) {
      await undoStart(guest, files, error);
      const known = error instanceof DriverError ? error : new DriverError('failed', String(error));
      const hint = /Failed to get .*lock/.test(known.message) ? image_lock_hint : known.hint;
      throw new DriverError(known.code, `cannot start ${guest.name}: ${known.message}`, hint);
    } finally {
      starting.delete(guest.name);
      cpus.unclaim(guest.name);
      users.unclaim(guest.name);
    }
  }

  async function confirmDoor(guest: GuestSpec, files: GuestFiles, listen: Listen): Promise<string | null> {
    const lives = async () => (await kept(guest.name)) !== undefined;
    const client = await firstContact(files, start_timeout_ms, lives);
    try {
      await cpus.bind(guest);
      const disks = listen.with_disks ? diskNames(guest.disks) : [];
      const multifd = String(guest.hvparams['migration_caps']).includes('multifd');
      const refusal = await openDoor(
        client,
        files,
        disks,
        listen.host,
        listen.port,
        listen.postcopy,
        multifd,
      );
      if (listen.postcopy && refusal === null) await rescue.hold(files);
      return refusal;
    } finally {
      client.close();
    }
  }

  /** It came from another host and runs: from here on a guest like any other. Switches learn where its addresses are. */
  async function settle(client: QmpClient, files: GuestFiles, tell = onWarning): Promise<void> {
    // The rest of its memory may still be on its way, and that connection be made anew.
    if (hasEnded(await query(client))) {
      rescue.release(files);
      await forgetKey(files);
    }
    const record = await readGuestRecord(files);
    if (record?.incoming !== true) return;
    const { name, nics, tags } = record.guest;
    for (const nic of nics.filter(({ mode }) => networkOf(mode).prepare)) {
      // It runs: who took this for a failure would end it, and its next start would fail on the same.
      await networkOf(nic.mode)
        .up(name, nic, tags)
        .catch((error: Error) =>
          tell(
            `${name} runs, but may not be reached by NIC ${nic.index}: ${error.message}; its routes are set anew when it moves or starts: skein instance migrate ${name}`,
          ),
        );
    }
    await announce(client, command_timeout_ms);
    const { incoming: _came, ...own } = record;
    await writeGuestRecord(files, { ...own, paused: false });
  }

  /** Mirrors the disks of a copy that has not run yet. */
  async function mirrorFromHere(
    client: QmpClient,
    files: GuestFiles,
    mirrors: ReadonlyMap<string, GuestMirror>,
  ): Promise<void> {
    const record = await readGuestRecord(files);
    if (record === null) throw new DriverError('not-found', `there is no record in ${files.directory}`);
    // An agent that died had begun: whether the guest has run since is not known, so what is missing copies all.
    const begun = record.guest.disks.some(({ mirror }) => mirror !== undefined);
    if (begun) return await beginReplicas(client, record.guest.disks);
    const disks = record.guest.disks.map((disk) => {
      const mirror = mirrors.get(disk.uuid);
      return mirror === undefined ? disk : { ...disk, mirror };
    });
    await writeGuestRecord(files, { ...record, guest: { ...record.guest, disks: withRenewed(disks) } });
    await beginReplicas(client, disks);
  }

  const talkTo =
    (name: string): Talk =>
    async (act) => {
      let said: Awaited<ReturnType<typeof act>> | undefined;
      await onGuest(name, command_timeout_ms, async (client) => {
        said = await act(client);
      });
      return said as Awaited<ReturnType<typeof act>>;
    };

  /** A start that failed leaves neither a process nor a tap; QEMU's log stays for whoever looks for the reason. */
  async function undoStart(guest: GuestSpec, files: GuestFiles, cause: unknown): Promise<void> {
    try {
      await keeper.kill(`${name_prefix}${guest.name}`, kill_timeout_ms);
      await nicsDown(guest);
      await removeSockets(files);
    } catch (error) {
      const message = `cannot start ${guest.name} (${String(cause)}), nor remove what was begun (${String(error)})`;
      throw new AggregateError([cause, error], message);
    }
  }

  /**
   * Presses the power button; false when the guest stands still and cannot hear.
   * @param stays QEMU stays when the guest has powered off, to be asked for its replicas
   */
  function askToPowerDown(
    name: string,
    files: GuestFiles,
    timeout_ms: number,
    stays: boolean,
  ): Promise<boolean> {
    return turns.take(name, async () => {
      try {
        return await withMonitor(files, timeout_ms, async (client) => {
          const now = await queryStatus(client, timeout_ms);
          if (now === 'running' && stays)
            await client.execute('set-action', { shutdown: 'pause' }, timeout_ms);
          if (now === 'running') await client.execute('system_powerdown', undefined, timeout_ms);
          return now === 'running' || now === 'shutdown';
        });
      } catch (error) {
        // QEMU may end while we talk, or not answer: the caller sees which, and the kill needs no monitor.
        if (!(error instanceof DriverError)) throw error;
        return true;
      }
    });
  }

  /** Asks the guest to power off until it has or `timeout_ms` is over. One that stands still is not waited for. */
  async function powerDown(
    name: string,
    files: GuestFiles,
    timeout_ms: number,
    stays: boolean,
  ): Promise<void> {
    const deadline_ms = Date.now() + timeout_ms;
    const pid = (await kept(name))?.pid;
    let asked = 0;
    let ask_at_ms = Date.now();
    let look_at_ms = ask_at_ms;
    for (;;) {
      const process = await kept(name);
      const left_ms = deadline_ms - Date.now();
      if (process === undefined || process.pid !== pid || left_ms <= 0) return;
      if (Date.now() >= ask_at_ms) {
        ask_at_ms = Date.now() + powerdown_interval_ms;
        const hears =
          !process.frozen &&
          (await askToPowerDown(name, files, Math.min(command_timeout_ms, left_ms), stays));
        if (!hears && asked === 0) return;
        asked += 1;
      } else if (stays && Date.now() >= look_at_ms) {
        look_at_ms = Date.now() + off_look_interval_ms;
        if ((await currentState(name, files, false)) === 'shutdown') return;
      }
      await pause(Math.min(powerdown_poll_ms, left_ms));
    }
  }

  /** How the replicas of a guest stand that stands still, which is ended before anybody can have it go on. */
  function endStill(
    name: string,
    files: GuestFiles,
    guest: GuestSpec,
    pid: number,
  ): Promise<readonly MirrorJob[]> {
    return turns.take(name, async () => {
      // Whoever had the turn may have had it for longer than we are waited for.
      if ((await kept(name))?.pid !== pid) return [];
      const asked = withMonitor(files, command_timeout_ms, (client) => standStill(client, guest));
      const jobs = await asked.catch((error: unknown): readonly MirrorJob[] => {
        if (!(error instanceof DriverError)) throw error;
        return [];
      });
      await keeper.kill(`${name_prefix}${name}`, kill_timeout_ms);
      return jobs;
    });
  }

  async function stop(name: string, timeout_ms: number): Promise<readonly MirrorJob[]> {
    const files = guestFiles(run_dir, name);
    const before = await kept(name);
    const guest = (await readGuestRecord(files))?.guest;
    const mirrored = guest?.disks.some(({ mirror }) => mirror !== undefined) === true;
    if (before !== undefined && timeout_ms > 0) await powerDown(name, files, timeout_ms, mirrored);
    const left = timeout_ms > 0 && mirrored ? await kept(name) : undefined;
    const still =
      guest !== undefined && left !== undefined && left.pid === before?.pid && !left.frozen
        ? await Promise.race([endStill(name, files, guest, left.pid), pause(still_timeout_ms).then(() => [])])
        : [];
    // At once, not in turn: whoever holds the turn may be waiting for a guest that does not answer.
    const now = await kept(name);
    if (now !== undefined && (timeout_ms === 0 || now.pid === before?.pid))
      await keeper.kill(now.name, kill_timeout_ms);
    await turns.take(name, async () => {
      const after = await kept(name);
      if (after !== undefined && timeout_ms === 0) await keeper.kill(after.name, kill_timeout_ms);
      else if (after !== undefined) return; // Started anew meanwhile: not the one that was to be stopped.
      last_state.delete(name);
      last_seen.delete(name);
      full_disks.delete(name);
      failed_disks.delete(name);
      may_run.delete(name);
      const record = await readGuestRecord(files);
      if (record !== null) await nicsDown(record.guest);
      await removeSockets(files);
    });
    return still;
  }

  async function currentState(
    name: string,
    files: GuestFiles,
    started_paused: boolean,
    guest?: GuestSpec,
  ): Promise<GuestInfo['state']> {
    const disks = guest?.disks ?? [];
    // While somebody talks to its monitor, which serves one at a time, the last answer has to do.
    if (turns.busy(name)) return last_state.get(name) ?? 'starting';
    try {
      return await turns.take(name, () =>
        withMonitor(files, query_timeout_ms, async (client) => {
          const now = await queryStatus(client, query_timeout_ms);
          if (now === 'running') may_run.add(name);
          if (now === io_error) full_disks.set(name, await fullDisks(client, disks));
          else full_disks.delete(name);
          const failed = await failedDisks(client, disks, query_timeout_ms);
          if (failed.length > 0) failed_disks.set(name, failed);
          if (guest) {
            const memory_mib = await memoryOf(client, guest, query_timeout_ms);
            const screen_port = await screenPort(client, guest.hvparams, query_timeout_ms);
            last_seen.set(name, { memory_mib, ...(screen_port && { screen_port }) });
          }
          return guestState(now, started_paused);
        }),
      );
    } catch (error) {
      if (!(error instanceof DriverError)) throw error;
      return last_state.get(name) ?? 'running'; // A process that does not answer must be taken to run.
    }
  }

  async function describe(process: KeptProcess): Promise<GuestInfo> {
    const name = process.name.slice(name_prefix.length);
    const files = guestFiles(run_dir, name);
    const record = await readGuestRecord(files);
    if (Date.now() - (console_checked_ms.get(name) ?? 0) > console_check_interval_ms) {
      console_checked_ms.set(name, Date.now());
      await boundConsoleLog(files);
    }
    const state = process.frozen
      ? 'paused'
      : await currentState(name, files, record?.paused ?? false, record?.guest);
    if (!process.frozen) last_state.set(name, state);
    if (state === 'running') await hotplug.giveBack(name, record).catch(warn);
    const { memory_mib = 0, vcpus = 0 } = record?.guest ?? {};
    const full = full_disks.get(name);
    const failed = failed_disks.get(name);
    const why = {
      ...(full && { full_disks: full }),
      ...(failed && { failed_disks: failed }),
      ...(process.held && { held: true }),
    };
    return {
      name,
      ...parseTag(process.tag),
      state,
      memory_mib,
      vcpus,
      pid: process.pid,
      ...(record && { accel: record.accel }),
      ...last_seen.get(name),
      ...why,
    };
  }

  return {
    name: 'kvm',

    async capabilities() {
      let qemu: string;
      try {
        qemu = await choice.qemu({});
      } catch (error) {
        if (!(error instanceof DriverError)) throw error;
        return { available: false, reason: `${error.message}; ${error.hint}`, details: {} };
      }
      const { stdout } = await runCommand([qemu, '--version'], { timeout_ms: command_timeout_ms });
      const { accel, reason } = await choice.accelerator(qemu, {});
      const version = stdout.split('\n')[0] ?? '';
      const details = { qemu, version, accel, accel_reason: reason, network: [...network.keys()] };
      return { available: true, reason: '', details };
    },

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
      await checkFiles({ name: 'a guest', hvparams, disks: [] });
      if (hvparams['kvm_path']) await choice.qemu(hvparams);
    },
    async checkPlatform(hvparams, running) {
      const qemu = await choice.qemu(hvparams);
      await checkPlatform(qemu, (await choice.accelerator(qemu, hvparams)).accel, hvparams, running);
    },
    platformOf: (name) =>
      onGuest(name, command_timeout_ms, async (client, files) => {
        const record = await readGuestRecord(files);
        if (record === null)
          throw new DriverError('not-found', `there is no record of how ${name} was started`);
        return { accel: record.accel, ...(await cpuOf(client)) };
      }),
    start: (guest, { paused, here = false }) =>
      turns.take(guest.name, async () => {
        if (here && (await kept(guest.name)) === undefined)
          throw new DriverError('not-found', `${guest.name} ended meanwhile`);
        await start(withSlots(withHardware(asBooted(guest))), paused, null);
      }),
    stop,
    async endHelper(name, id, timeout_ms) {
      const files = guestFiles(run_dir, name);
      const isIt = async () => (await readGuestRecord(files))?.guest.helper?.id === id;
      if (await isIt()) await powerDown(name, files, timeout_ms, false);
      // In one turn: the instance's own guest may be started at any time after the helper's job.
      await turns.take(name, async () => {
        const guest = (await readGuestRecord(files))?.guest;
        if (guest?.helper?.id !== id) return;
        await keeper.kill(`${name_prefix}${name}`, kill_timeout_ms);
        await nicsDown(guest);
        await removeSockets(files);
      });
    },

    reset: (name, key) =>
      onGuest(name, command_timeout_ms, (client, files) => {
        // Both use the second monitor, which serves one client at a time.
        rescue.release(files);
        return resetOnce(client, files, key, command_timeout_ms);
      }),

    pause: (name, timeout_ms) =>
      onGuest(name, timeout_ms, async (client) => {
        may_run.delete(name);
        await client.execute('stop', undefined, timeout_ms);
        const now = await queryStatus(client, timeout_ms);
        if (now === 'running')
          throw new DriverError('failed', `${name}: QEMU accepted "stop" but still runs`);
        last_state.set(name, 'paused');
        return !goesOnByItself(now);
      }),

    resume: (name, tell) =>
      onGuest(name, command_timeout_ms, async (client, files) => {
        await client.execute('cont', undefined, command_timeout_ms);
        const now = await queryStatus(client, command_timeout_ms);
        last_state.set(name, guestState(now, false));
        if (now === 'running' || now === io_error) may_run.add(name);
        if (now === 'running') return await settle(client, files, tell);
        // Its disk is still full: that is another matter (`tryAgain`).
        if (now === io_error) return;
        const hint = `look at ${join(files.directory, 'qemu.log')}`;
        throw new DriverError('failed', `${name}: QEMU accepted "cont" but is "${now}"`, hint);
      }),

    tryAgain: (name) =>
      onGuest(name, command_timeout_ms, async (client) => {
        // Whoever told it to stand still meanwhile relies on that.
        if (!may_run.has(name) || (await queryStatus(client, command_timeout_ms)) !== io_error) return;
        await client.execute('cont', undefined, command_timeout_ms);
      }),

    describe: (name) =>
      talkTo(name)(async (client) => {
        const record = await readGuestRecord(guestFiles(run_dir, name));
        if (record === null)
          throw new DriverError('not-found', `there is no record of how ${name} was started`);
        if (record.guest.helper)
          throw new DriverError('unsupported', `${name} runs a helper's image, which is not migrated`);
        // "pc" is another machine with another QEMU; the copy needs the very same.
        const type = await client.execute(
          'qom-get',
          { path: '/machine', property: 'type' },
          command_timeout_ms,
        );
        const machine_version = String(type).replace(/-machine$/, '');
        return { ...record.guest, hvparams: { ...record.guest.hvparams, machine_version } };
      }),

    receive: (guest, with_disks, host, port, postcopy = false) =>
      turns.take(guest.name, () => start(guest, true, { with_disks, host, port, postcopy })),
    door: (name) => talkTo(name)((client) => doorOf(client, guestFiles(run_dir, name))),
    async send(name, door, limits, onProgress, signal) {
      const files = guestFiles(run_dir, name);
      const record = await readGuestRecord(files);
      // QEMU's note of what a guest writes is not to be relied on while it emulates the processor: pages may stay behind.
      const live = limits.live && (record?.accel === 'kvm' || options.live_emulated === true);
      const disks = diskNames(record?.guest.disks ?? []);
      return send(talkTo(name), files, disks, door, { ...limits, live }, onProgress, signal);
    },
    sendRest: (name, ...given) => sendRest(talkTo(name), guestFiles(run_dir, name), ...given),
    listenAgain(name) {
      const files = guestFiles(run_dir, name);
      // Not in turn: whoever has the turn may be waiting for QEMU's main loop.
      return listenAgain(async (act) => await act(await rescue.hold(files)), files);
    },
    async isWhole(name, timeout_ms) {
      const is_whole = await isWhole(talkTo(name), timeout_ms);
      if (is_whole) {
        rescue.release(guestFiles(run_dir, name));
        await forgetKey(guestFiles(run_dir, name));
      }
      return is_whole;
    },
    stay: (name) => stay(talkTo(name), guestFiles(run_dir, name)),

    async arrive(name, timeout_ms, mirrors) {
      const deadline_ms = Date.now() + timeout_ms;
      const talk = talkTo(name);
      for (;;) {
        const now = await talk((client) => queryStatus(client, command_timeout_ms));
        if (now !== 'inmigrate') break;
        if (Date.now() > deadline_ms)
          throw new DriverError('timeout', `the state of ${name} is not complete after ${timeout_ms} ms`);
        await pause(arrival_poll_ms);
      }
      await talk((client) => closeDisks(client, guestFiles(run_dir, name)));
      if (mirrors.size > 0)
        await onGuest(name, start_timeout_ms, (client, files) => mirrorFromHere(client, files, mirrors));
    },

    async plugProblem(name, change) {
      const record = await readGuestRecord(guestFiles(run_dir, name));
      if ((await kept(name)) === undefined || record === null)
        throw new DriverError('not-found', `instance ${name} does not run on this host`);
      return plugProblem(record.guest, change);
    },
    plug: hotplug.plug,
    unplug: hotplug.unplug,
    disconnect: hotplug.disconnect,

    async balloon(name, memory_mib) {
      const record = await readGuestRecord(guestFiles(run_dir, name));
      if ((await kept(name)) === undefined || record === null)
        throw new DriverError('not-found', `instance ${name} does not run on this host`);
      return await balloon(talkTo(name), record.guest, memory_mib);
    },

    async mirrors(name) {
      const files = guestFiles(run_dir, name);
      const disks = (await readGuestRecord(files))?.guest.disks ?? [];
      if ((await kept(name)) === undefined) return [];
      return await turns.take(name, () =>
        withMonitor(files, command_timeout_ms, (client) => replicasOf(client, disks)),
      );
    },
    async resumeMirror(name, disk, bytes_per_s) {
      const disks = (await readGuestRecord(guestFiles(run_dir, name)))?.guest.disks ?? [];
      await onGuest(name, command_timeout_ms, (client) => resumeReplica(client, disks, disk, bytes_per_s));
    },
    async growDisk(name, disk, size_bytes) {
      const disks = (await readGuestRecord(guestFiles(run_dir, name)))?.guest.disks ?? [];
      await onGuest(name, command_timeout_ms, (client) => growDisk(client, disks, disk, size_bytes));
    },
    async renewMirror(name, disk, epoch, size_bytes) {
      const files = guestFiles(run_dir, name);
      await onGuest(name, start_timeout_ms, async (client) => {
        const record = await readGuestRecord(files);
        if (record === null) throw new DriverError('not-found', `there is no record of ${name}`);
        const { guest } = record;
        await dropReplica(client, guest.disks, disk);
        // No disk is resized under a mirror.
        await growDisk(client, guest.disks, disk, size_bytes);
        // Before it begins: one that began without would be taken for the former, and copied in part.
        const disks = withRenewed(guest.disks, disk, epoch);
        await writeGuestRecord(files, { ...record, guest: { ...guest, disks } });
        await beginReplicas(client, disks);
      });
    },

    async list() {
      const processes = await guestProcesses();
      cpus.follow(processes);
      const known = new Set(processes.map((process) => process.name.slice(name_prefix.length)));
      for (const name of [...console_checked_ms.keys(), ...last_state.keys(), ...may_run]) {
        if (known.has(name)) continue;
        console_checked_ms.delete(name);
        last_seen.delete(name);
        last_state.delete(name);
        full_disks.delete(name);
        failed_disks.delete(name);
        may_run.delete(name);
      }
      return await Promise.all(processes.map(describe));
    },

    async dryStart(guest) {
      await checkFiles({ ...withHardware(guest), disks: [] });
      screenAddress(guest.hvparams);
      return await dryStart(choice, guest);
    },
    consoleLog: (name, most_bytes) => readConsoleLog(guestFiles(run_dir, name), most_bytes),
    isStartedPaused: (name) => onGuest(name, command_timeout_ms, isStartedPaused),
    console(name) {
      if (starting.has(name))
        return { kind: 'starting', path: '', message: `instance ${name} is still being started` };
      const { serial } = guestFiles(run_dir, name);
      if (existsSync(serial)) return { kind: 'unix', path: serial, message: '' };
      const message = `instance ${name} does not run on this host, or has no serial console (hypervisor parameter serial_console)`;
      return { kind: 'none', path: '', message };
    },

    cleanup: (name) =>
      turns.take(name, async () => {
        const files = guestFiles(run_dir, name);
        if ((await kept(name)) !== undefined) {
          throw new DriverError(
            'exists',
            `instance ${name} still runs: nothing was removed`,
            'stop it first',
          );
        }
        const record = await readGuestRecord(files);
        if (record !== null) await nicsDown(record.guest);
        await rm(files.directory, { recursive: true, force: true });
      }),
  };
}
