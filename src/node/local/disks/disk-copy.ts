/**
 * Copies a disk from another host to this host while the instance's guest is not running. Ranges that are
 * already identical are not transferred. That covers holes, and the data that an earlier attempt has copied.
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
/**
 * The size of a range. Each range is sent as a separate message, so that other messages can be sent in
 * between.
 */
export const chunk_bytes = 1 << 20;
/** The number of ranges that are in flight at the same time. */
const concurrent_ranges = 4;
/**
 * The disk is flushed each time this many bytes were written. A flush has a time limit, so the page cache
 * must never hold much of the copy.
 */
const flush_bytes = 128 << 20;
/** How long a request is retried. This is long enough for the other host's agent to restart. */
const retry_timeout_ms = 120_000;

export interface CopyOptions {
  readonly compress?: boolean;
  /** Whether a range is known to be equal on both hosts, so that neither has to read it. */
  isEqual?(offset: number, length: number): Promise<boolean>;
  /** Sends a read request to the other host. */
  ask(params: ReadAsk): Promise<unknown>;
  now_ms(): number;
  pause(delay_ms: number): Promise<void>;
  /** Reports progress. It throws to cancel the copy. */
  progress(done_bytes: number): void;
}

/** Copies the disk and flushes it on this host. Resolves to the number of bytes that were copied. */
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
  const workers = Array.from({ length: concurrent_ranges }, () =>
    work().catch((error: unknown) => {
      failed = true;
      throw error;
    }),
  );
  // Wait for all workers even if one fails, so that no worker still writes after this function has returned.
  const ends = await Promise.allSettled(workers);
  const failure = ends.find((end) => end.status === 'rejected');
  if (failure !== undefined) throw failure.reason;
  await storage.sync(disk);
  return copied_bytes;
}

/**
 * Retries a request after transient errors, until it succeeds, fails with another error, or the retry timeout
 * expires. It also stops retrying once `isOver` returns true.
 */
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
      if (!again || isOver() || options.now_ms() - begun_ms > retry_timeout_ms) throw error;
      await options.pause(backoffDelay(100, 5_000, step));
    }
  }
}

/**
 * Answers a read request of a disk copy. Returns the bytes of the range, or null if the hash shows that the
 * caller already has them.
 * @throws Error if the length of the range is invalid.
 */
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
 * Returns whether the replicated state allows a node to read the instance's disks now. That is the case if
 * the instance is being moved to that node, or if that node is writing a backup of it.
 */
function mayRead(state: StateView, instance: Instance, member: number): boolean {
  if (state.get('nodes', instance.migration?.node ?? '')?.member === member) return true;
  return (
    findOpenStep(state, member, ['backup.write'], (args) => args.instance === instance.uuid) !== undefined
  );
}

/**
 * Brings this host's state up to date before a request is refused. The caller may have applied its job step
 * before this host has, and must not be refused because of stale state.
 * @throws RpcError `busy` if this host cannot catch up now. The caller then retries.
 */
export async function catchUpToJudge(catchUp: () => Promise<void>): Promise<void> {
  await catchUp().catch((error: Error) => {
    throw new RpcError('busy', `this host may not have the latest configuration yet: ${error.message}`);
  });
}

/** Serves {@link read_method}, but only to nodes that the replicated state allows to read the disk. */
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
