/**
 * Starts, lists and stops the guests of one Xen hypervisor. Each guest has a monitor process
 * (monitor/main.ts), which the keeper, the host's supervisor process, starts. The keeper's process list
 * decides which guests exist.
 */

import { existsSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { infoOf } from '../../../errors/error-info.ts';
import { createTurns } from '../../../runtime/turns.ts';
import { default_path } from '../../process/program-path.ts';
import { outputTail } from '../../process/run-command.ts';
import type { KeptProcess, ProcessKeeper } from '../../process/types.ts';
import { DriverError } from '../../types.ts';
import { notRunning, otherGuestRunning, stillRunning, stoppedMeanwhile } from '../errors.ts';
import { guestDirectories } from '../guest-directories.ts';
import { record_name } from '../kvm/guest-directory.ts';
import { guestIdentity, guestName } from '../kvm/guest-processes.ts';
import type { GuestInfo, GuestRemains, GuestSpec } from '../types.ts';
import { checkGuest } from './checks.ts';
import { ask } from './control.ts';
import {
  readRecord,
  readStatus,
  replaceFile,
  type XenFiles,
  type XenRecord,
  xenFiles,
} from './guest-files.ts';
import { disconnectNics, type Networks } from './nics.ts';
import { XenHost, xenCapabilities } from './xen-host.ts';
import { xl } from './xl.ts';
import type { XenName } from './xl-config.ts';

export interface XenOptions {
  readonly run_dir: string;
  readonly keeper: ProcessKeeper;
  readonly network: Networks;
  readonly onWarning: (text: string) => void;
}

const monitor = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? './monitor/main.ts' : './xen-monitor.mjs', import.meta.url),
);
/** The timeout for starting a guest. It is longer than the monitor's own limit for creating a domain. */
export const start_timeout_ms = 360_000;
/** Xen takes long to free the memory of a large domain. */
const kill_timeout_ms = 120_000;
const poll_ms = 100;

export class XenGuests {
  readonly host: XenHost;
  readonly #hypervisor: XenName;
  readonly #options: XenOptions;
  readonly #turns = createTurns();

  constructor(hypervisor: XenName, options: XenOptions) {
    this.#hypervisor = hypervisor;
    this.#options = options;
    this.host = new XenHost(options.onWarning);
  }

  files(name: string): XenFiles {
    return xenFiles(this.#options.run_dir, name);
  }

  async #all(): Promise<readonly KeptProcess[]> {
    // Return early on a host without Xen, where this is called just as often.
    if (!existsSync('/proc/xen')) return [];
    return (await this.#options.keeper.list()).filter(
      ({ domain }) => domain?.hypervisor === this.#hypervisor,
    );
  }

  async #find(name: string): Promise<KeptProcess | undefined> {
    return (await this.#all()).find((process) => guestName(process) === name);
  }

  /** @throws DriverError `not-found` unless the guest exists */
  async running(name: string): Promise<XenRecord & { readonly files: XenFiles }> {
    const files = this.files(name);
    const record = await readRecord(files);
    if (record === null || (await this.#find(name)) === undefined) throw notRunning(name);
    return { ...record, files };
  }

  /** Changes the guest's record, which takes effect at its next reboot or migration. */
  change(name: string, changed: (guest: GuestSpec) => GuestSpec): Promise<void> {
    return this.#turns.take(name, async () => {
      const { files, ...record } = await this.running(name);
      await replaceFile(files.record, { ...record, guest: changed(record.guest) });
    });
  }

  async list(): Promise<readonly GuestInfo[]> {
    return await Promise.all(
      (await this.#all()).map(async (process) => {
        const name = guestName(process);
        const files = this.files(name);
        const [record, { state, id, screen_port }] = await Promise.all([
          readRecord(files),
          readStatus(files),
        ]);
        return {
          name,
          ...guestIdentity(process),
          state: process.frozen ? 'paused' : state,
          memory_mib: this.host.memoryOf(id) ?? record?.guest.memory_mib ?? 0,
          vcpus: record?.guest.vcpus ?? 0,
          pid: process.pid,
          ...(screen_port && { screen_port }),
          ...(process.held && { held: true }),
        };
      }),
    );
  }

  /**
   * Starts a guest, or finishes a start that an earlier agent began. If a new start fails, it leaves no
   * domain behind.
   * @param finish Runs when the domain exists and is paused, or when its monitor is waiting for a migration.
   */
  start(wanted: Omit<XenRecord, 'hypervisor'>, here: boolean, finish?: () => Promise<void>): Promise<void> {
    const { name, uuid, epoch } = wanted.guest;
    return this.#turns.take(name, async () => {
      // A failed migration may have left its target here, blocked on a disk until this start activated it.
      const left = await readRecord(this.files(name));
      const has_never_run = left?.incoming && !(await readStatus(this.files(name))).has_run;
      if (!wanted.incoming && has_never_run && left.guest.uuid === uuid) await this.#kill(name, epoch - 1);
      const process = await this.#find(name);
      if (process !== undefined) await this.#checkSame(process, wanted.guest, wanted.incoming !== undefined);
      else if (here) throw stoppedMeanwhile(name);
      else await this.#spawn({ ...wanted, hypervisor: this.#hypervisor });
      try {
        await this.#ready(name);
        await finish?.();
      } catch (error) {
        // Kill only a process that this call started. An earlier start may have succeeded, and its guest may
        // be in use.
        if (process === undefined) await this.#kill(name);
        throw new DriverError(
          'failed',
          `cannot start ${name}: ${(error as Error).message}`,
          '',
          infoOf(error),
        );
      } finally {
        await this.host.refresh();
      }
    });
  }

  async #checkSame(process: KeptProcess, guest: GuestSpec, incoming: boolean): Promise<void> {
    const identity = guestIdentity(process);
    if (identity.uuid !== guest.uuid || identity.epoch !== guest.epoch)
      throw otherGuestRunning(guest, identity);
    const files = this.files(guest.name);
    if (incoming || !(await readRecord(files))?.incoming || (await readStatus(files)).has_run) return;
    const message = `${guest.name} is waiting for an incoming migration on this host`;
    throw new DriverError('exists', message, `skein instance migrate --cleanup ${guest.name}`);
  }

  async #spawn(record: XenRecord): Promise<void> {
    const { guest, hypervisor } = record;
    const { available, reason } = await xenCapabilities(
      hypervisor === 'xen-hvm' || guest.hvparams['pvh_mode'] === true,
    );
    if (!available) throw new DriverError('unsupported', `cannot start ${guest.name}: ${reason}`);
    await checkGuest(hypervisor, guest);
    const files = this.files(guest.name);
    await this.#clear(files);
    await mkdir(files.directory, { recursive: true, mode: 0o700 });
    await replaceFile(files.record, record);
    await this.#options.keeper.spawn({
      name: `guest/${guest.name}`,
      tag: `${guest.uuid}:${guest.epoch}`,
      argv: [process.execPath, '--max-semi-space-size=1', monitor, this.#options.run_dir, guest.name],
      env: { PATH: default_path, LC_ALL: 'C' },
      cwd: '/',
      log_file: files.monitor_log,
      protected: guest.protected,
      domain: { uuid: guest.uuid, hypervisor },
    });
  }

  async #ready(name: string): Promise<void> {
    const files = this.files(name);
    for (const until_ms = performance.now() + start_timeout_ms; ; await sleep(poll_ms)) {
      try {
        return await ask(files.control, start_timeout_ms, 'ready');
      } catch (error) {
        if ((error as DriverError).code !== 'not-found' || performance.now() > until_ms) throw error;
      }
      if ((await this.#find(name)) === undefined)
        throw new Error(outputTail(await readFile(files.monitor_log, 'utf8')) || 'it was killed');
    }
  }

  /** Removes what a guest that is gone has left, except for its logs. */
  async #clear(files: XenFiles): Promise<void> {
    const record = await readRecord(files);
    if (record !== null) await disconnectNics(this.#options.network, record.guest);
    for (const path of [files.control, files.serial, files.status, files.config, files.record])
      await rm(path, { force: true });
  }

  /** Returns false, and kills nothing, if the guest has a later epoch than `max_epoch`. */
  async #kill(name: string, max_epoch: number = Number.POSITIVE_INFINITY): Promise<boolean> {
    const process = await this.#find(name);
    if (process === undefined) return true;
    if (guestIdentity(process).epoch > max_epoch) return false;
    await this.#options.keeper.kill(`guest/${name}`, kill_timeout_ms);
    return true;
  }

  async #shutDown(name: string, timeout_ms: number): Promise<void> {
    const until_ms = performance.now() + timeout_ms;
    const { id, state } = await readStatus(this.files(name));
    if (state !== 'running' || (await this.#find(name))?.frozen !== false) return;
    // -F presses the power button of a guest without Xen's drivers.
    await xl(['shutdown', '-F', String(id)], timeout_ms);
    while (performance.now() < until_ms && (await this.#find(name))) await sleep(poll_ms);
  }

  /**
   * Stops a guest. The first kill does not wait for the guest's lock, because fencing must not wait for a
   * start that hangs.
   * @param max_epoch A guest of a later epoch is the successor of the one to stop, and keeps running.
   */
  async stop(name: string, timeout_ms: number, max_epoch?: number): Promise<void> {
    const { onWarning } = this.#options;
    if (timeout_ms > 0)
      await this.#shutDown(name, timeout_ms).catch((error: Error) =>
        onWarning(`cannot ask ${name} to shut down: ${error.message}`),
      );
    if (!(await this.#kill(name, max_epoch))) return;
    await this.#turns.take(name, async () => {
      // Kill again, in case a start was under way and has created a process since.
      if (await this.#kill(name, max_epoch)) await this.#clear(this.files(name));
    });
    if (existsSync('/proc/xen')) await this.host.refresh();
  }

  async remains(): Promise<readonly GuestRemains[]> {
    const found: GuestRemains[] = [];
    for (const directory of await guestDirectories(this.#options.run_dir)) {
      const guest = (await readRecord({ record: join(directory, record_name) }))?.guest;
      if (guest && !(await this.#find(guest.name))) found.push({ name: guest.name, uuid: guest.uuid });
    }
    return found;
  }

  /**
   * Disconnects the NICs of a guest that has ended. Its record stays, so that {@link remains} still lists it.
   */
  disconnect(name: string): Promise<void> {
    return this.#turns.take(name, async () => {
      const record = await readRecord(this.files(name));
      if (record !== null && !(await this.#find(name)))
        await disconnectNics(this.#options.network, record.guest);
    });
  }

  cleanup(name: string): Promise<void> {
    return this.#turns.take(name, async () => {
      if (await this.#find(name)) throw stillRunning(name);
      await this.#clear(this.files(name));
      await rm(this.files(name).directory, { recursive: true, force: true });
    });
  }
}
