/**
 * Makes this host's image of a disk the same as another host's, for an instance whose guest does not run.
 * Ranges that are the same already are not sent: holes are not, nor what an earlier attempt has brought here.
 */

import type { StateView } from '../../../config/api.ts';
import type { Instance } from '../../../config/model.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { RpcError } from '../../../mesh/mesh-types.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type Drivers, storageOf } from '../../base/host/drivers.ts';
import type { ReadAsk } from '../../base/peer-calls.ts';
import { findOpenStep } from '../../base/steps/open-step.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';

export const read_method = 'disk.read';
/** Of which each is a message of its own: others pass between them. */
export const chunk_bytes = 1 << 20;
/** Ranges on their way at a time. */
const ahead = 4;
/** A flush has a time limit, so the page cache must never hold much of the copy. */
const flush_bytes = 128 << 20;
/** A host whose agent is restarted is back by then. */
const patience_ms = 120_000;

export interface CopyOptions {
  readonly compress?: boolean;
  /** Whether a range is known to be equal on both hosts, so that neither has to read it. */
  isEqual?(offset: number, length: number): Promise<boolean>;
  /** To the other host. */
  ask(params: ReadAsk): Promise<unknown>;
  now_ms(): number;
  pause(delay_ms: number): Promise<void>;
  /** Throws when it is to end. */
  progress(done_bytes: number): void;
}

/** Resolves with how many bytes were copied, once all of it is on this host's disk. */
export async function copyDiskHere(
  storage: StorageDriver,
  disk: DiskSpec,
  options: CopyOptions,
): Promise<number> {
  const size_bytes = disk.size * bytes_per_mib;
  const packing = options.compress ? storage.packing : undefined;
  let next = 0;
  let done_bytes = 0;
  let copied_bytes = 0;
  let unflushed_bytes = 0;
  let failed = false;
  async function work(): Promise<void> {
    while (next < size_bytes && !failed) {
      const offset = next;
      const length = Math.min(chunk_bytes, size_bytes - offset);
      next += length;
      if (options.isEqual !== undefined && (await options.isEqual(offset, length))) {
        done_bytes += length;
        options.progress(done_bytes);
        continue;
      }
      const [hash = ''] = await storage.hash(disk, offset, length, length);
      const ask: ReadAsk = {
        disk: disk.uuid,
        offset,
        length,
        hash,
        ...(packing && { compress: true }),
      };
      let bytes = await askAgain(
        options,
        () => options.ask(ask),
        () => failed,
      );
      if (packing && bytes instanceof Uint8Array && bytes.byteLength < length)
        bytes = await packing.unpack(bytes, length);
      if (bytes !== null) {
        if (!(bytes instanceof Uint8Array) || bytes.byteLength !== length)
          throw new Error(`the other host did not return ${length} bytes at offset ${offset}`);
        await storage.write(disk, offset, bytes);
        copied_bytes += length;
        unflushed_bytes += length;
      }
      if (unflushed_bytes >= flush_bytes) {
        unflushed_bytes = 0;
        await storage.sync(disk);
      }
      done_bytes += length;
      options.progress(done_bytes);
    }
  }
  const workers = Array.from({ length: ahead }, () =>
    work().catch((error: unknown) => {
      failed = true;
      throw error;
    }),
  );
  // None of them may write on when this has ended.
  const ends = await Promise.allSettled(workers);
  const failure = ends.find((end) => end.status === 'rejected');
  if (failure !== undefined) throw failure.reason;
  await storage.sync(disk);
  return copied_bytes;
}

/** Until it is answered, refused, or for too long neither. */
export async function askAgain<T>(
  options: Pick<CopyOptions, 'now_ms' | 'pause'>,
  ask: () => Promise<T>,
  isOver: () => boolean,
): Promise<T> {
  const begun_ms = options.now_ms();
  for (let step = 0; ; step += 1) {
    try {
      return await ask();
    } catch (error) {
      const { code } = error as { code?: string };
      const again = ['unreachable', 'broken', 'timeout', 'busy', 'remote-busy', 'closed'].includes(
        code ?? '',
      );
      if (!again || isOver() || options.now_ms() - begun_ms > patience_ms) throw error;
      await options.pause(backoffDelay(100, 5_000, step));
    }
  }
}

/** What a copy is answered; null: it has that already. @throws where the range is none to be asked for */
export async function readRange(
  storage: StorageDriver,
  disk: DiskSpec,
  { offset, length, hash, compress }: Omit<ReadAsk, 'disk'>,
): Promise<Uint8Array | null> {
  if (!(length > 0 && length <= chunk_bytes))
    throw new Error(`a range of ${length} bytes: expected at most ${chunk_bytes}`);
  const [own] = await storage.hash(disk, offset, length, length);
  if (own === hash) return null;
  const bytes = await storage.read(disk, offset, length);
  const packed = compress && storage.packing ? await storage.packing.pack(bytes) : bytes;
  return packed.byteLength < bytes.byteLength ? packed : bytes;
}

/**
 * Whether the log has a node read the disks of an instance now: it is being moved there, or a backup is
 * written there.
 */
function mayRead(state: StateView, instance: Instance, member: number): boolean {
  if (state.get('nodes', instance.migration?.node ?? '')?.member === member) return true;
  return (
    findOpenStep(state, member, ['backup.write'], (args) => args.instance === instance.uuid) !== undefined
  );
}

/**
 * Who asks may have applied its step before this host has: nobody is refused by a state that is behind.
 * @throws RpcError `busy`, after which it asks again, when that cannot be told now
 */
export async function catchUpToJudge(catchUp: () => Promise<void>): Promise<void> {
  await catchUp().catch((error: Error) => {
    throw new RpcError('busy', `this host may not have the latest configuration yet: ${error.message}`);
  });
}

/** Answers {@link read_method}, to whom the log has read the disk and nobody else. */
export function serveDiskReads(deps: {
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'storage'>;
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly node_uuid: string;
  catchUp(): Promise<void>;
}): void {
  const { state, drivers, mesh, node_uuid } = deps;
  mesh.handle(read_method, async (from, { disk: uuid, ...range }) => {
    const known = state.get('instances', state.get('disks', uuid)?.instance ?? '');
    if (!known || !mayRead(state, known, from)) await catchUpToJudge(deps.catchUp);
    const disk = state.get('disks', uuid);
    const instance = state.get('instances', disk?.instance ?? '');
    if (!disk || !instance || instance.owner.node !== node_uuid || !mayRead(state, instance, from))
      throw new Error(`disk ${uuid} is not being copied from here to member ${from}`);
    const spec = diskSpecs(state, instance).find((one) => one.uuid === uuid);
    if (spec === undefined) throw new Error(`instance ${instance.name} has no disk ${uuid}`);
    // The reader does not say when it is done, so the disk stays active until its instance is next stopped
    // here.
    await activateDisk(deps, { template: disk.dev_type, spec });
    return readRange(storageOf(drivers, disk.dev_type), spec, range);
  });
}
