/**
 * Starts QEMU, to boot a guest or to receive a migration. A start that fails leaves no process and no tap. A
 * start that is repeated finishes what an agent that died had begun.
 */

import { changesUser, isConfined, isSandboxed } from '../../../config/hypervisors/kvm-values.ts';
import { infoOf } from '../../../errors/error-info.ts';
import { siteVariables } from '../../outbound/site-settings.ts';
import { default_path } from '../../process/program-path.ts';
import { continueProcess } from '../../process/stopped-process.ts';
import type { KeptProcess } from '../../process/types.ts';
import { DriverError } from '../../types.ts';
import { otherGuestRunning, stoppedMeanwhile } from '../errors.ts';
import type { GuestSpec, StartOptions } from '../types.ts';
import type { ChangeCarrier } from './capture/change-carrier.ts';
import { confine } from './confinement.ts';
import { lacksQuorum, moveToVolumes } from './disks/emulated-fua.ts';
import { pausingDisks } from './disks/error-pause.ts';
import { syncLeftoverWrites } from './disks/leftover-writes.ts';
import { mirrorSupport, probeBeside } from './disks/mirror-support.ts';
import { needsDrain } from './disks/needs-drain.ts';
import { beginReplicas } from './disks/replica-disks.ts';
import { limitNewDisks } from './disks/throttle.ts';
import { checkFirmwarePackages, checkStateDisks } from './firmware/firmware-checks.ts';
import { exportTpmDisk, prepareTpm, tpmGrants } from './firmware/tpm.ts';
import { keepLastWords } from './guest-console.ts';
import {
  boundConsoleLog,
  type GuestFiles,
  type GuestRecord,
  needMirrors,
  readGuestRecord,
  removeSockets,
  writeGuestRecord,
} from './guest-directory.ts';
import { command_timeout_ms, firstContact, queryStatus } from './guest-monitor.ts';
import { type GuestProcesses, guestIdentity } from './guest-processes.ts';
import { withAddresses } from './hardware/addresses.ts';
import { hasRemoteCdrom } from './hardware/cdrom-drives.ts';
import { type Networks, networkOf, nicsDown, nicsUp } from './hardware/guest-nics.ts';
import { withHardware } from './hardware/hardware-revision.ts';
import { asBooted } from './hardware/helper-guest.ts';
import { kvmArguments } from './hardware/kvm-arguments.ts';
import { lockLimit } from './hardware/passed-devices.ts';
import { prepareScreen } from './hardware/screen.ts';
import type { CpuModels } from './host/cpu-support.ts';
import type { QemuChoice } from './host/qemu-choice.ts';
import { forgetKey } from './migration/migration.ts';
import type { createPoolUsers } from './pool-users.ts';
import { directIoVariables, lacksNativeAio } from './profile/disk-access.ts';
import type { HardwareChoice } from './profile/hardware-choice.ts';
import type { QmpClient } from './qmp.ts';
import { quotaLibrary } from './quotas/quota-errors.ts';
import { sendTarget } from './resources/balloon.ts';
import type { CpuBinding } from './resources/cpu-binding.ts';
import { allocationMs } from './resources/exclusive-memory.ts';
import { helper_scratch, screenGrants } from './sandbox/grants.ts';
import { sandboxUser } from './sandbox/identity.ts';
import { checkVisible, lockDirectory, prepareSandbox, seccompArguments } from './sandbox/sandbox.ts';
import { checkFiles, checkSize } from './start-checks.ts';
import type { GuestStatus } from './status.ts';
import { validateKvmParameters } from './validate.ts';

const image_lock_hint =
  'make sure that no other process uses the image; on NFS the lock of a dead host stays until the server releases it (docs/reference/kvm.md)';

export interface StarterDeps {
  readonly changes: Pick<ChangeCarrier, 'booting'>;
  readonly guests: GuestProcesses;
  readonly status: Pick<GuestStatus, 'noteNewProcess' | 'noteRunning' | 'endHaltInTurn'>;
  readonly networks: Networks;
  readonly choice: QemuChoice;
  readonly models: Pick<CpuModels, 'decide'>;
  readonly hardware: HardwareChoice;
  readonly cpus: CpuBinding;
  readonly users: ReturnType<typeof createPoolUsers>;
  readonly spice_dir: string;
  /** How long to wait from the start of the process until its monitor answers. */
  readonly timeout_ms: number;
}

/** The last step of a start, on the monitor of the new process. It must be safe to repeat. */
type Finish<T> = (client: QmpClient, files: GuestFiles) => Promise<T>;

type Wanted = Pick<GuestRecord, 'guest' | 'paused' | 'incoming' | 'emulates_fua'>;

export class GuestStarter {
  readonly #deps: StarterDeps;
  readonly #starting = new Set<string>();

  constructor(deps: StarterDeps) {
    this.#deps = deps;
  }

  /**
   * Returns whether the guest is being started. Such a guest may be listed before it has created its sockets.
   */
  isStarting(name: string): boolean {
    return this.#starting.has(name);
  }

  boot(given: GuestSpec, { paused, trial, here, opened }: StartOptions): Promise<void> {
    const { guests, models, hardware } = this.#deps;
    return guests.turns.take(given.name, async () => {
      await this.#endAbandoned(given);
      if (here && !(await guests.exists(given.name))) throw stoppedMeanwhile(given.name);
      const guest = withAddresses(withHardware(await models.decide(await hardware.forBoot(asBooted(given)))));
      await this.#start({ guest, paused: paused && !trial }, async (client, files) => {
        await opened?.();
        await this.#run(client, files, guest, paused);
      });
    });
  }

  /**
   * Starts a paused QEMU as the target of a migration from another host.
   * @param listen Makes that QEMU listen for the guest's state.
   */
  incoming<T>(guest: GuestSpec, listen: Finish<T>): Promise<T> {
    return this.#deps.guests.turns.take(guest.name, () =>
      this.#start({ guest, paused: true, incoming: true }, listen),
    );
  }

  /**
   * Ends the process that a failed migration of an earlier epoch has left here. It may have been blocked on a
   * disk until this start activated that disk.
   */
  async #endAbandoned({ name, uuid, epoch }: GuestSpec): Promise<void> {
    const { guests } = this.#deps;
    const record = await guests.record(name);
    if (record?.incoming && record.guest.uuid === uuid && record.guest.epoch < epoch) await guests.kill(name);
  }

  async #start<T>(wanted: Wanted, finish: Finish<T>, has = { quorum: true, native_aio: true }): Promise<T> {
    const guest = await this.#deps.hardware.forProcess(wanted.guest, has.native_aio);
    try {
      return await this.#startOnce({ ...wanted, guest, ...(has.quorum && { emulates_fua: true }) }, finish);
    } catch (error) {
      if (lacksNativeAio(error) && guest.disks.some(({ access }) => access === 'native'))
        return await this.#start(wanted, finish, { ...has, native_aio: false });
      if (!has.quorum || !lacksQuorum(error)) throw error;
      // This QEMU lacks the block driver `quorum`, so start without the workaround that makes FUA (force unit
      // access) writes durable (disks/emulated-fua.ts). The health checks report the guest if that puts its
      // data at risk.
      return await this.#start(wanted, finish, { ...has, quorum: false });
    }
  }

  async #startOnce<T>(wanted: Wanted, finish: Finish<T>): Promise<T> {
    const { guests, status, networks, choice, cpus, users } = this.#deps;
    const { guest } = wanted;
    const files = guests.files(guest.name);
    validateKvmParameters(guest.hvparams);
    const running = await guests.find(guest.name);
    if (running !== undefined) {
      await checkSameGuest(running, files, guest, wanted.incoming === true);
      if (!wanted.paused) continueProcess(running.pid);
      return await this.#finish(guest, finish);
    }
    status.noteNewProcess(guest.name);
    checkSize(guest);
    checkStateDisks(guest);
    await checkFiles(guest);
    await checkFirmwarePackages(guest.hvparams);
    for (const nic of guest.nics) networkOf(networks, nic.mode);
    const qemu = await choice.qemu(guest.hvparams);
    const { accel } = await choice.accelerator(qemu, guest.hvparams);
    probeBeside(guest, files);

    // The record of an earlier start may name taps that were never taken down.
    const former = await readGuestRecord(files);
    if (former !== null) await nicsDown(networks, former.guest);
    const record: GuestRecord = { version: 1, ...wanted, accel };
    await writeGuestRecord(files, record);
    await removeSockets(files);
    await forgetKey(files);
    await keepLastWords(files);
    await boundConsoleLog(files);
    try {
      this.#starting.add(guest.name);
      await this.#spawn(qemu, record, files);
      return await this.#finish(guest, finish);
    } catch (error) {
      await this.#rollBack(guest, files, error);
      const known = error instanceof DriverError ? error : new DriverError('failed', String(error));
      const hint = /Failed to get .*lock/.test(known.message) ? image_lock_hint : known.hint;
      throw new DriverError(known.code, `cannot start ${guest.name}: ${known.message}`, hint, infoOf(error));
    } finally {
      this.#starting.delete(guest.name);
      cpus.unclaim(guest.name);
      users.unclaim(guest.name);
    }
  }

  async #spawn(qemu: string, record: GuestRecord, files: GuestFiles): Promise<void> {
    const { guests, networks, cpus, users, spice_dir } = this.#deps;
    const { guest, accel, emulates_fua = false } = record;
    const incoming = record.incoming === true;
    const uid = guest.hvparams['security_model'] === 'pool' ? await users.claim(guest) : null;
    if (uid !== null) await writeGuestRecord(files, { ...record, uid });
    const user = await sandboxUser(guest, uid);
    if (user) checkVisible(qemu);
    const { prefix, cpuset } = await cpus.claim(guest);
    const taps = await nicsUp(networks, guest, incoming);
    const confined = await confine(qemu, guest.hvparams, files, uid);
    const tpm = await prepareTpm(record, files, user);
    const screen = await prepareScreen(guest, files, spice_dir);
    const library = quotaLibrary();
    const sandbox = user
      ? await prepareSandbox(record, files, user, [
          ...screenGrants(guest, files, spice_dir),
          ...tpmGrants(guest),
          ...(library ? [{ path: library, access: 'read' as const }] : []),
        ])
      : [];
    await guests.spawn(guest.name, {
      tag: `${guest.uuid}:${guest.epoch}`,
      argv: [
        ...prefix,
        ...(await lockLimit(guest)),
        ...sandbox,
        ...tpm,
        ...kvmArguments({ qemu, accel, guest, files, taps, incoming, emulates_fua }),
        ...screen,
        ...confined,
        ...seccompArguments(guest),
      ],
      env: {
        PATH: default_path,
        LC_ALL: 'C',
        ...(user && { TMPDIR: helper_scratch }),
        ...(library && { LD_PRELOAD: library }),
        ...cdromVariables(guest),
        ...directIoVariables(guest),
      },
      cwd: isConfined(guest.hvparams) || isSandboxed(guest.hvparams) ? files.jail : '/',
      log_file: files.qemu_log,
      cpuset,
      protected: guest.protected,
      untied: changesUser(guest.hvparams),
      needs_drain: needsDrain(guest),
      ...(guest.devices && { devices: guest.devices.map(({ file }) => file) }),
    });
  }

  async #finish<T>(guest: GuestSpec, finish: Finish<T>): Promise<T> {
    const { guests, cpus, timeout_ms } = this.#deps;
    const files = guests.files(guest.name);
    const client = await firstContact(files, timeout_ms + allocationMs(guest), () =>
      guests.exists(guest.name),
    );
    try {
      await lockDirectory(files);
      await cpus.bind(guest);
      // Use the disks and slots from the record. If this start is a repetition, they may differ from those in
      // `guest`.
      const started = (await readGuestRecord(files))?.guest;
      await moveToVolumes(client, started ?? guest);
      await limitNewDisks(client, started?.disks ?? []);
      return await finish(client, files);
    } finally {
      client.close();
    }
  }

  /** Starts mirroring the disks and then, unless `paused`, the CPUs. */
  async #run(client: QmpClient, files: GuestFiles, guest: GuestSpec, paused: boolean): Promise<void> {
    const state = (): Promise<string> => queryStatus(client, command_timeout_ms);
    // The record has the replicas that the process was started with.
    const record = await readGuestRecord(files);
    needMirrors(record);
    const disks = record?.guest.disks ?? guest.disks;
    if ((await state()) === 'prelaunch') {
      await this.#deps.changes.booting(guest.name, client);
      if (disks.some(({ mirror }) => mirror)) {
        const [support] = await Promise.all([mirrorSupport(client, files), syncLeftoverWrites(disks)]);
        await beginReplicas(client, disks, support);
      }
    }
    await exportTpmDisk(client, files);
    if ((await state()) === 'prelaunch') await sendTarget(client, guest, command_timeout_ms);
    if (paused) return;
    // A disk error has paused this guest, so do not resume it here. The part of the agent that supervises
    // mirrored disks decides on which replicas it continues.
    if ((await pausingDisks(client, disks)).length > 0) return this.#deps.status.noteRunning(guest.name);
    if (await this.#deps.status.endHaltInTurn(guest.name, client, () => true)) return;
    // A guest in `io-error` was paused by a full disk. A new start request is taken to mean that space has
    // been freed.
    if (['prelaunch', 'io-error'].includes(await state())) {
      await client.execute('cont', undefined, command_timeout_ms);
      this.#deps.status.noteRunning(guest.name);
    }
    if ((await state()) === 'prelaunch')
      throw new DriverError('failed', 'QEMU accepted "cont", but the guest did not start running');
  }

  /** Undoes a failed start. QEMU's log is kept, because it may hold the reason. */
  async #rollBack(guest: GuestSpec, files: GuestFiles, cause: unknown): Promise<void> {
    try {
      await this.#deps.guests.kill(guest.name);
      await nicsDown(this.#deps.networks, guest);
      await removeSockets(files);
    } catch (error) {
      const message = `cannot start ${guest.name} (${String(cause)}), and the cleanup failed too (${String(error)})`;
      throw new AggregateError([cause, error], message);
    }
  }
}

/** Rejects unless the running process is the one that this start would create. */
async function checkSameGuest(
  running: KeptProcess,
  files: GuestFiles,
  guest: GuestSpec,
  incoming: boolean,
): Promise<void> {
  const identity = guestIdentity(running);
  if (identity.uuid !== guest.uuid || identity.epoch !== guest.epoch)
    throw otherGuestRunning(guest, identity);
  const record = await readGuestRecord(files);
  if (record?.guest.helper?.id !== guest.helper?.id)
    throw new DriverError('exists', `${guest.name} is already running from another image`, 'stop it first');
  if (record?.incoming === true && !incoming) {
    const message = `${guest.name} is waiting for an incoming migration on this host`;
    throw new DriverError('exists', message, `skein instance migrate --cleanup ${guest.name}`);
  }
}

/**
 * Returns the environment variables that QEMU needs to read a CD-ROM from a URL. Other guests do not get
 * them, because a proxy's address may contain a password.
 */
function cdromVariables({ hvparams }: GuestSpec): Record<string, string> {
  return hasRemoteCdrom(hvparams) ? siteVariables() : {};
}
