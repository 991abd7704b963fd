/**
 * Implements the driver's feature `capture`, which shows a running guest's disks as they were at one instant.
 * The capture is noted in the guest's record before any part of it is created in QEMU. An agent that finds
 * such a note for a capture that it did not begin removes the capture.
 */

import { isConfined } from '../../../../config/hypervisors/kvm-values.ts';
import { runCommand } from '../../../process/run-command.ts';
import { DriverError } from '../../../types.ts';
import type { CaptureExport, DiskCapture, Instant, ServeOptions, Tracking } from '../../capture-types.ts';
import type { GuestSpec } from '../../types.ts';
import type { Destinations } from '../destinations/destinations.ts';
import { io_timeout_ms } from '../disks/moving-disk.ts';
import { type GuestFiles, type GuestRecord, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { majorVersion } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import type { QmpClient } from '../qmp.ts';
import { type CapturedVolume, exportDisk, exportView } from './capture-exports.ts';
import {
  addFilter,
  type BlockNode,
  blockNodes,
  insertFilters,
  nodeNames,
  removeExports,
} from './capture-graph.ts';
import type { ChangeCarrier } from './change-carrier.ts';
import { planTracking } from './change-tracking.ts';
import { dropUnneeded, type ViewExports } from './drop-unneeded.ts';
import { removeServerFiles, startServer } from './nbd-server.ts';
import { removeCapture } from './remove-capture.ts';
import { needScratchSpace, prepareScratch, removeScratchFiles, withScratchFiles } from './scratch-files.ts';

const space_poll_ms = 250;
const flush_timeout_ms = 120_000;
const answer_timeout_ms = 120_000;

interface OwnCapture {
  readonly disks: readonly string[];
  readonly watch: NodeJS.Timeout;
  /** The captured disks. Undefined until `begin` has fixed the instant that the capture shows. */
  volumes?: readonly CapturedVolume[];
  /** The reason why the driver ended the capture early, if it did. */
  failure?: DriverError;
}

function problemOf({ guest, moves }: GuestRecord, disks: readonly string[]): string | null {
  if (guest.helper) return 'it is running a helper image';
  if (isConfined(guest.hvparams))
    return 'with use_chroot or security_model, QEMU needs sandbox=true for that';
  if (moves !== undefined) return 'its disks are being converted';
  const has_all = disks.every((uuid) => guest.disks.some((disk) => disk.uuid === uuid));
  return has_all ? null : 'a change of its disks is waiting for the next start';
}

/**
 * Before version 9, QEMU aborts if the disk of an I/O thread gets a filter, or if a client of its export
 * disconnects.
 */
async function threadProblem(client: QmpClient): Promise<string | null> {
  const threads = (await client.execute('query-iothreads', undefined, io_timeout_ms)) as readonly unknown[];
  return threads.length === 0 || (await majorVersion(client)) >= 9
    ? null
    : 'it has an I/O thread, and QEMU before version 9 would crash; stop the instance first, or remove the thread from kvm_extra';
}

const indexesOf = (guest: GuestSpec, disks: readonly string[]): readonly number[] =>
  disks.map((uuid) => guest.disks.findIndex((disk) => disk.uuid === uuid));

/** A read-only disk does not change, so it needs no filter. */
const writable = (guest: GuestSpec, indexes: readonly number[]): readonly number[] =>
  indexes.filter((index) => guest.disks[index]!.mode === 'rw');

async function volumeNodes(client: QmpClient, guest: GuestSpec): Promise<(index: number) => BlockNode> {
  const nodes = await blockNodes(client);
  return (index) => {
    const node = nodes.get(nodeNames(guest, index).volume);
    if (node === undefined) throw new DriverError('failed', `QEMU does not have disk ${index} open`);
    return node;
  };
}

/**
 * Flushes the guest's local disks in advance. QEMU flushes each disk when it fixes the instant, and the guest
 * waits for that, so this shortens the wait.
 */
async function flushAhead({ disks }: GuestSpec): Promise<void> {
  const paths = disks.flatMap(({ path, shared }) => (path.startsWith('/') && !shared ? [path] : []));
  if (paths.length > 0)
    await runCommand(['sync', '--data', '--', ...paths], {
      timeout_ms: flush_timeout_ms,
      allow_failure: true,
    });
}

async function beginCapture(
  client: QmpClient,
  files: GuestFiles,
  own: OwnCapture,
  tracking: Tracking | null,
): Promise<Instant> {
  const { disks } = own;
  const { guest, capture } = await needGuestRecord(files);
  if (capture === undefined) throw new DriverError('failed', `instance ${guest.name} was restarted`);
  const indexes = indexesOf(guest, disks);
  const nodeOf = await volumeNodes(client, guest);
  const volumes = indexes.map((index, at) => ({ uuid: disks[at]!, node: nodeOf(index) }));
  const { before, after, untracked } = planTracking(tracking, volumes);
  await client.execute('transaction', { actions: before }, io_timeout_ms);
  const begun_ms = performance.now();
  await insertFilters(client, guest, writable(guest, indexes));
  const paused_ms = Math.round(performance.now() - begun_ms);
  await client.execute('transaction', { actions: after }, io_timeout_ms);
  own.volumes = indexes.map((index) => ({ guest, index, is_tracked: untracked === null }));
  return { untracked, paused_ms };
}

export class KvmCapture implements DiskCapture {
  readonly carried: ChangeCarrier;
  readonly #guests: GuestProcesses;
  readonly #scratch_dir: string;
  readonly #destinations: Destinations;
  readonly #own = new Map<string, OwnCapture>();
  #tidied: Promise<void> | undefined;

  constructor(
    guests: GuestProcesses,
    scratch_dir: string,
    carried: ChangeCarrier,
    destinations: Destinations,
  ) {
    this.#destinations = destinations;
    this.carried = carried;
    this.#guests = guests;
    this.#scratch_dir = scratch_dir;
  }

  /**
   * Removes, once, the scratch files that an earlier agent had no time to unlink. A failure only leaves them
   * there.
   */
  removeLeftovers(): Promise<void> {
    this.#tidied ??= removeScratchFiles(this.#scratch_dir).catch(() => undefined);
    return this.#tidied;
  }

  async disks(name: string): Promise<readonly string[]> {
    return (await this.#guests.runningRecord(name)).guest.disks.map(({ uuid }) => uuid);
  }

  async prepare(name: string, disks: readonly string[]): Promise<void> {
    await this.end(name);
    const record = await this.#guests.runningRecord(name);
    const problem =
      problemOf(record, disks) ?? (await this.#guests.monitor(name, threadProblem, io_timeout_ms));
    if (problem !== null)
      throw new DriverError(
        'unsupported',
        `cannot read the disks of ${name} while it is running: ${problem}`,
      );
    await this.removeLeftovers();
    await prepareScratch(this.#scratch_dir);
    const watch = setTimeout(() => void this.#watchSpace(name), space_poll_ms).unref();
    this.#own.set(name, { disks, watch });
    await this.#addFilters(record.guest, disks);
    await this.carried.adopt(name);
    await flushAhead(record.guest);
  }

  async #addFilters(guest: GuestSpec, disks: readonly string[]): Promise<void> {
    const { name } = guest;
    const indexes = writable(guest, indexesOf(guest, disks));
    const nodeOf = await this.#guests.monitor(name, (client) => volumeNodes(client, guest), io_timeout_ms);
    const wanted = indexes.map((index) => ({
      name: nodeNames(guest, index).scratch,
      size_bytes: nodeOf(index).image['virtual-size'],
    }));
    const own = this.#need(name);
    const needOwn = (): void => {
      if (this.#need(name) !== own)
        throw new DriverError('failed', `another job is reading the disks of ${name}`);
    };
    // The monitor stays free meanwhile, because fencing needs it.
    await withScratchFiles(this.#scratch_dir, wanted, (scratch) => {
      needOwn();
      return this.#destinations.open(guest, this.#scratch_dir, scratch);
    });
    const add = async (client: QmpClient, files: GuestFiles): Promise<void> => {
      needOwn();
      await writeGuestRecord(files, { ...(await needGuestRecord(files)), capture: { scratch: [] } });
      for (const index of indexes) await addFilter(client, guest, index);
      await removeServerFiles(files);
      await startServer(client, files, guest);
    };
    await this.#guests.monitor(name, add, io_timeout_ms);
  }

  async #watchSpace(name: string): Promise<void> {
    const own = this.#own.get(name);
    try {
      const answers = own?.volumes ? this.#destinations.check(name, this.#scratch_dir) : Promise.resolve();
      // A lack of space is the better explanation.
      await answers.finally(() => needScratchSpace(this.#scratch_dir));
    } catch (error) {
      if (own !== undefined && own === this.#own.get(name) && error instanceof DriverError) {
        own.failure = error;
        // If this fails, `sweep` tries again.
        return await this.#remove(name).catch(() => undefined);
      }
    }
    if (own === this.#own.get(name)) own?.watch.refresh();
  }

  #need(name: string): OwnCapture {
    const own = this.#own.get(name);
    if (own?.failure) throw own.failure;
    if (own === undefined)
      throw new DriverError('failed', `the disks of ${name} are no longer being captured`);
    return own;
  }

  async begin(name: string, tracking: Tracking | null): Promise<Instant> {
    if (tracking !== null) await this.carried.noteTracked(name);
    return await this.#guests.monitor(
      name,
      (client, files) => beginCapture(client, files, this.#need(name), tracking),
      io_timeout_ms,
    );
  }

  async serve(name: string, { whole, signal }: ServeOptions): Promise<readonly CaptureExport[]> {
    const { volumes } = this.#need(name);
    if (volumes === undefined) throw new DriverError('failed', `the capture of ${name} has not begun`);
    const views: ViewExports[] = [];
    const exports: CaptureExport[] = [];
    const monitor = (work: (client: QmpClient, files: GuestFiles) => Promise<void>): Promise<void> =>
      this.#guests.monitor(name, work, io_timeout_ms);
    await monitor(async (client, files) => {
      for (const disk of volumes)
        if (disk.guest.disks[disk.index]!.mode === 'rw') views.push(await exportView(client, files, disk));
    });
    // Dropping the unneeded clusters can take long for large disks, so the QEMU monitor is left free for
    // other callers meanwhile.
    if (!whole) for (const view of views) await dropUnneeded(view, { signal, timeout_ms: answer_timeout_ms });
    await monitor(async (client, files) => {
      // QEMU lets only one export use a bitmap.
      await removeExports(client);
      for (const disk of volumes) exports.push(await exportDisk(client, files, disk));
    });
    return exports;
  }

  /**
   * Throws if the capture is no longer valid. QEMU itself fails every read that could return wrong data, so
   * this method only serves to find the reason for a failure.
   */
  async check(name: string): Promise<void> {
    this.#need(name);
    if ((await this.#guests.record(name))?.switched_to !== undefined)
      throw new DriverError('failed', `a disk of instance ${name} failed while it was being read`);
    const is_same = (await this.#guests.exists(name)) && (await this.#guests.record(name))?.capture;
    if (!is_same) throw new DriverError('failed', `instance ${name} stopped while its disks were being read`);
  }

  async end(name: string): Promise<void> {
    clearTimeout(this.#own.get(name)?.watch);
    this.#own.delete(name);
    await this.#remove(name);
  }

  async #remove(name: string): Promise<void> {
    const record = await this.#guests.record(name);
    if (record?.capture !== undefined && (await this.#guests.exists(name)))
      await this.#destinations.abandon(record.guest, () =>
        this.#guests.monitor(name, removeCapture, io_timeout_ms),
      );
  }

  /** Removes a capture that an earlier agent has left, or whose removal has failed. */
  async sweep(name: string, record: GuestRecord | null): Promise<void> {
    const isLeft = (): boolean => !this.#own.has(name) || this.#own.get(name)?.failure !== undefined;
    if (record?.capture === undefined || !isLeft() || this.#guests.turns.busy(name)) return;
    await this.#guests.monitor(name, async (client, files) => {
      if (isLeft()) await this.#destinations.abandon(record.guest, () => removeCapture(client, files));
    });
  }
}
