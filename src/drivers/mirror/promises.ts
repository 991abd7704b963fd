/**
 * The fencing promises that this host has made for each mirrored disk. They refer to the disk's epoch, a
 * counter that rises whenever a replica stops counting as in sync. They outlast the disk's replica here,
 * because the disk may get another:
 *
 * - Up to `withdrawn_epoch`, this host no longer lets a guest write without its secondary replica.
 * - Up to `closed_epoch`, it no longer lets another host write its local replica.
 *
 * A promise is stored before any other process learns of it, and an epoch is never lowered. If the file
 * cannot be read, every operation that needs it fails, because it might otherwise break a promise.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { createTurns } from '../../runtime/turns.ts';
import { withReserve } from '../process/data-reserve.ts';
import { readJson, writeDurableJson } from '../process/durable-file.ts';
import { DriverError } from '../types.ts';
import type { EpochOf } from './types.ts';

export interface Promised {
  /** For both epochs, 0 means that nothing was promised. */
  readonly withdrawn_epoch: number;
  readonly closed_epoch: number;
}

export interface Promises {
  of(disk: string): Promise<Promised>;
  /** The promise is durable when this resolves. An epoch that is lower than the stored one is ignored. */
  raise(disk: string, more: Partial<Promised>): Promise<void>;
  /**
   * Notes that this host's replica is deleted, and drops the promises for all deleted replicas whose disks
   * are gone. That is safe, because the UUID of a removed disk is never used again.
   */
  forget(disk: string, epochOf?: EpochOf): Promise<void>;
}

interface Entry extends Promised {
  /** The replica was deleted, and nothing was promised since. */
  readonly deleted?: true;
}

const none: Promised = { withdrawn_epoch: 0, closed_epoch: 0 };
const max_disks = 10_000;

export function openPromises(dir: string): Promises {
  const path = join(dir, 'promises.json');
  const turns = createTurns();
  let known: ReadonlyMap<string, Entry> | null = null;

  async function load(): Promise<ReadonlyMap<string, Entry>> {
    if (known === null) known = parse(path, await readJson(path));
    return known;
  }

  async function store(next: ReadonlyMap<string, Entry>): Promise<void> {
    await withReserve(dir, () => mkdir(dir, { recursive: true, mode: 0o700 }));
    await writeDurableJson(path, { version: 1, disks: Object.fromEntries(next) });
    known = next;
  }

  return {
    of: (disk) =>
      turns.take('file', async () => {
        const { withdrawn_epoch, closed_epoch } = (await load()).get(disk) ?? none;
        return { withdrawn_epoch, closed_epoch };
      }),
    raise: (disk, more) =>
      turns.take('file', async () => {
        const all = await load();
        const before = all.get(disk) ?? none;
        const after: Promised = {
          withdrawn_epoch: Math.max(before.withdrawn_epoch, more.withdrawn_epoch ?? 0),
          closed_epoch: Math.max(before.closed_epoch, more.closed_epoch ?? 0),
        };
        if (after.withdrawn_epoch === before.withdrawn_epoch && after.closed_epoch === before.closed_epoch)
          return;
        const next = new Map(all).set(disk, after);
        if (!all.has(disk) && all.size >= max_disks) {
          const [oldest] = [...all].find(([, { deleted }]) => deleted) ?? [];
          if (oldest === undefined) throw new DriverError('failed', `${path}: too many disks (${all.size})`);
          next.delete(oldest);
        }
        await store(next);
      }),
    forget: (disk, epochOf) =>
      turns.take('file', async () => {
        const all = await load();
        const next = new Map(all);
        for (const [uuid, entry] of all) {
          if (uuid !== disk && !entry.deleted) continue;
          const epoch = epochOf?.(uuid);
          // Releases up to 0.2.0 close all epochs during a deletion, which a crash may have interrupted.
          const closes_all = entry.closed_epoch === Number.MAX_SAFE_INTEGER;
          if (epoch === undefined) next.delete(uuid);
          else next.set(uuid, { ...entry, ...(closes_all && { closed_epoch: epoch - 1 }), deleted: true });
        }
        if (all.has(disk) || next.size < all.size) await store(next);
      }),
  };
}

function parse(path: string, value: unknown): ReadonlyMap<string, Entry> {
  if (value === null) return new Map();
  const { version, disks } = value as { version?: unknown; disks?: Record<string, Partial<Promised>> };
  const entries = Object.entries(disks ?? {});
  const isEpoch = (epoch: unknown) => Number.isSafeInteger(epoch) && (epoch as number) >= 0;
  const good = entries.every(([, each]) => isEpoch(each?.withdrawn_epoch) && isEpoch(each?.closed_epoch));
  if (version !== 1 || disks === undefined || !good)
    throw new DriverError('failed', `${path} is corrupt: expected format version 1 with the epochs of disks`);
  return new Map(entries as [string, Promised][]);
}
