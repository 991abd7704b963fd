/**
 * The fencing promises that this host has made for each mirrored disk. They refer to the disk's epoch, a
 * counter that rises whenever a replica stops counting as in sync. They last until the disk's replica here is
 * deleted:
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
   * Drops the promises when this host's replica is deleted. That is safe, because the UUID of a removed disk
   * is never used again. A disk that still exists may get a new replica here, but the agent then accepts a
   * primary only for the epoch in the cluster state that it has applied.
   */
  forget(disk: string): Promise<void>;
}

const none: Promised = { withdrawn_epoch: 0, closed_epoch: 0 };
const max_disks = 10_000;

export function openPromises(dir: string): Promises {
  const path = join(dir, 'promises.json');
  const turns = createTurns();
  let known: ReadonlyMap<string, Promised> | null = null;

  async function load(): Promise<ReadonlyMap<string, Promised>> {
    if (known === null) known = parse(path, await readJson(path));
    return known;
  }

  async function store(next: ReadonlyMap<string, Promised>): Promise<void> {
    await withReserve(dir, () => mkdir(dir, { recursive: true, mode: 0o700 }));
    await writeDurableJson(path, { version: 1, disks: Object.fromEntries(next) });
    known = next;
  }

  return {
    of: (disk) => turns.take('file', async () => (await load()).get(disk) ?? none),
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
        if (!all.has(disk) && all.size >= max_disks)
          throw new DriverError('failed', `${path}: too many disks (${all.size})`);
        await store(new Map(all).set(disk, after));
      }),
    forget: (disk) =>
      turns.take('file', async () => {
        const next = new Map(await load());
        if (next.delete(disk)) await store(next);
      }),
  };
}

function parse(path: string, value: unknown): ReadonlyMap<string, Promised> {
  if (value === null) return new Map();
  const { version, disks } = value as { version?: unknown; disks?: Record<string, Partial<Promised>> };
  const entries = Object.entries(disks ?? {});
  const isEpoch = (epoch: unknown) => Number.isSafeInteger(epoch) && (epoch as number) >= 0;
  const good = entries.every(([, each]) => isEpoch(each?.withdrawn_epoch) && isEpoch(each?.closed_epoch));
  if (version !== 1 || disks === undefined || !good)
    throw new DriverError('failed', `${path} is corrupt: expected format version 1 with the epochs of disks`);
  return new Map(entries as [string, Promised][]);
}
