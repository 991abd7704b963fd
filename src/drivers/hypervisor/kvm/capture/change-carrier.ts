/**
 * Keeps a guest's dirty bitmaps across stops and migrations, and decides when that is safe. A failure here is
 * only a warning, because the next backup then compares checksums instead.
 */

import { hash, randomUUID } from 'node:crypto';
import type { CarriedChanges, ChangedRange, DiskPath, Tracking } from '../../capture-types.ts';
import { type GuestFiles, needGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, queryStatus, withMonitor } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import type { QmpClient } from '../qmp.ts';
import { hasEnded } from '../run-states.ts';
import { adoptBitmaps, beginSequel, collectBitmaps } from './carried-bitmaps.ts';
import {
  type Carried,
  type CarriedVolume,
  isTracked,
  pack,
  readCarried,
  removeCarried,
  writeCarried,
} from './carried-files.ts';
import { stampsOf } from './file-stamps.ts';

/** The longest that a stop waits for the bitmaps. */
export const save_timeout_ms = 3_000;
/** The longest that a migration waits for the bitmaps. This time adds to the guest's downtime. */
const send_timeout_ms = 1_000;

/**
 * Derives the token of the carried bitmaps from the migration's key, which both hosts know and which is
 * unique to the migration.
 */
const tokenOf = (migration_key: string): string => hash('sha256', migration_key).slice(0, 32);

const isSaved = (carried: Carried | null): carried is Carried => carried?.volumes[0]?.stamp !== undefined;

/**
 * Returns the bitmaps that were saved at the last stop, or null unless these disks are provably unchanged
 * since then.
 */
async function readUntouched(files: GuestFiles, disks: readonly DiskPath[]): Promise<Carried | null> {
  const carried = await readCarried(files);
  if (!isSaved(carried)) return null;
  const stamps = await stampsOf(disks.map(({ path }) => path));
  const volumes = disks.flatMap(
    (disk, at) =>
      carried.volumes.find(({ uuid, stamp }) => stamps && uuid === disk.uuid && stamp === stamps[at]) ?? [],
  );
  return volumes.length === disks.length ? { ...carried, volumes } : null;
}

export class ChangeCarrier implements CarriedChanges {
  readonly #guests: GuestProcesses;
  readonly #warn: (text: string) => void;
  /**
   * The bitmaps of stopped guests, by guest name, if their disks have no stamps. A stamp is a value that
   * changes with every write to a disk file (file-stamps.ts). These bitmaps are kept only in memory, because
   * after a crash of the agent it is unknown whether the guest ran again.
   */
  readonly #held = new Map<string, Carried>();

  constructor(guests: GuestProcesses, warn: (text: string) => void) {
    this.#guests = guests;
    this.#warn = warn;
  }

  async #try<T>(name: string, work: (files: GuestFiles) => Promise<T>): Promise<T | null> {
    try {
      return await work(this.#guests.files(name));
    } catch (error) {
      this.#warn(`the next backup of ${name} may have to read its whole disks: ${(error as Error).message}`);
      return null;
    }
  }

  #within<T>(
    name: string,
    timeout_ms: number,
    work: (files: GuestFiles, signal: AbortSignal) => Promise<T>,
  ): Promise<T | null> {
    if (!this.isTracked(name)) return Promise.resolve(null);
    const signal = AbortSignal.timeout(timeout_ms);
    const late = new Promise<null>((resolve) => signal.addEventListener('abort', () => resolve(null)));
    return Promise.race([this.#try(name, (files) => work(files, signal)), late]);
  }

  isTracked(name: string): boolean {
    return isTracked(this.#guests.files(name));
  }

  async noteTracked(name: string): Promise<void> {
    if (!this.isTracked(name)) await this.receive(name, new Uint8Array());
  }

  async adopt(name: string): Promise<void> {
    await this.#try(name, (files) => adoptBitmaps(this.#guests.talkTo(name), files));
  }

  /**
   * Saves the guest's bitmaps and kills its process. The caller holds the guest's lock (its "turn"), so
   * nothing resumes the guest in between.
   * @param may_pause Whether the guest may be paused for this. If false, it must be paused already.
   * @param token See {@link Tracking.stop_token}.
   */
  async saveAndKill(name: string, may_pause: boolean, token?: string): Promise<void> {
    const volumes = await this.#save(name, may_pause, token !== undefined);
    await this.#guests.kill(name);
    if (volumes && token !== undefined) this.#held.set(name, { token, volumes });
  }

  /**
   * Saves the bitmaps to the guest's file and returns null. If the disks have no stamps, the bitmaps cannot
   * be saved, and they are returned instead if `has_token` is true.
   */
  #save(name: string, may_pause: boolean, has_token: boolean): Promise<CarriedVolume[] | null> {
    return this.#within(name, save_timeout_ms, (files, signal) =>
      withMonitor(files, save_timeout_ms, async (client) => {
        const { guest, incoming } = await needGuestRecord(files);
        const paths = guest.disks.map(({ path }) => path);
        // Pausing flushes the disks, which is not worth waiting for if they have no stamps.
        if (incoming || guest.helper || (may_pause && !has_token && (await stampsOf(paths)) === null))
          return null;
        if (may_pause) await client.execute('stop', undefined, save_timeout_ms);
        const status = await queryStatus(client, command_timeout_ms);
        if (!['paused', 'prelaunch'].includes(status) && !hasEnded(status)) return null;
        // The stamps are taken before the bitmaps are read, so every write is either in the bitmaps or
        // changes a stamp.
        const stamps = await stampsOf(paths);
        if (stamps === null) return has_token ? await collectBitmaps(client, files, signal) : null;
        const volumes = (await collectBitmaps(client, files, signal)).map((volume) => ({
          ...volume,
          stamp: stamps[guest.disks.findIndex(({ uuid }) => uuid === volume.uuid)]!,
        }));
        await writeCarried(files, await pack({ token: randomUUID(), volumes }));
        return null;
      }),
    );
  }

  /**
   * Hands the bitmaps that were saved at the last stop to a new QEMU process that has not run yet. They can
   * be used only once.
   */
  async booting(name: string, client: QmpClient): Promise<void> {
    this.#held.delete(name);
    await this.#try(name, async (files) => {
      const saved = await readUntouched(files, (await needGuestRecord(files)).guest.disks);
      if (saved === null) return await removeCarried(files);
      const token = randomUUID();
      await beginSequel(client, files, token);
      const volumes = saved.volumes.map(({ stamp: _stamp, ...volume }) => volume);
      await writeCarried(files, await pack({ token, volumes }));
    });
  }

  /** Starts recording writes in the QEMU process that receives a migration. */
  async arriving(name: string, client: QmpClient, readKey: () => Promise<string>): Promise<void> {
    this.#held.delete(name);
    await this.#try(name, async (files) => {
      if ((await queryStatus(client, command_timeout_ms)) === 'inmigrate')
        await beginSequel(client, files, tokenOf(await readKey()));
    });
  }

  /** Removes the guest's bitmap file, unless a clean stop saved it. */
  async cleanUp(name: string): Promise<void> {
    await this.#try(name, async (files) => {
      if (!isSaved(await readCarried(files))) await removeCarried(files);
    });
  }

  ofSent(name: string, migration_key: string): Promise<Uint8Array | null> {
    return this.#within(name, send_timeout_ms, (files, signal) =>
      this.#guests.monitor(name, async (client) => {
        if (!['postmigrate', 'finish-migrate'].includes(await queryStatus(client, command_timeout_ms)))
          return null;
        return await pack({
          token: tokenOf(migration_key),
          volumes: await collectBitmaps(client, files, signal),
        });
      }),
    );
  }

  async receive(name: string, changes: Uint8Array): Promise<void> {
    await this.#try(name, (files) => writeCarried(files, changes));
  }

  ofStopped(
    name: string,
    disks: readonly DiskPath[],
    { series, id, since, stop_token }: Tracking,
  ): Promise<readonly (readonly ChangedRange[])[] | null> {
    const earlier = `${series}/${since}`;
    const held = this.#held.get(name);
    this.#held.delete(name);
    if (held !== undefined && held.token === stop_token) {
      const changes = disks.map(
        (disk) => held.volumes.find(({ uuid }) => uuid === disk.uuid)?.bitmaps[earlier],
      );
      return Promise.resolve(changes.every((ranges) => ranges !== undefined) ? changes : null);
    }
    return this.#try(name, async (files) => {
      const saved = await readUntouched(files, disks);
      if (saved === null) return null;
      for (const { bitmaps } of saved.volumes) {
        for (const key of Object.keys(bitmaps))
          if (key.startsWith(`${series}/`) && key !== earlier) delete bitmaps[key];
        bitmaps[`${series}/${id}`] = [];
      }
      await writeCarried(files, await pack(saved));
      const changes = saved.volumes.map(({ bitmaps }) => bitmaps[earlier]);
      return since !== null && changes.every((ranges) => ranges !== undefined) ? changes : null;
    });
  }
}
