/**
 * Copies a disk from another host to this host while the instance's guest is not running. Ranges that are
 * already identical are not transferred. That covers holes, and the data that an earlier attempt has copied.
 */

import type { StateView } from '../../../config/api.ts';
import type { Instance } from '../../../config/model.ts';
import type { Extent } from '../../../drivers/nbd/nbd-connection.ts';
import { hashOfZeros } from '../../../drivers/storage/block-hashes.ts';
import { type CopyOptions, copyExtents } from '../../../drivers/storage/copy/copy-extents.ts';
import { type DataMap, orAllData } from '../../../drivers/storage/copy/data-map.ts';
import type { LoopControl } from '../../../drivers/storage/copy/visit-chunks.ts';
import {
  type Bytes,
  hashedTarget,
  mapVolume,
  pieceOf,
  volume_chunks,
} from '../../../drivers/storage/copy/volume-sides.ts';
import { isZero } from '../../../drivers/storage/data-extents.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { RpcError } from '../../../mesh/mesh-types.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type Drivers, storageOf } from '../../base/host/drivers.ts';
import type { ReadAsk } from '../../base/peer-calls.ts';
import { findOpenStep } from '../../base/steps/open-step.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { map_timeout_ms } from './peer-map.ts';

type Clock = Pick<ActionWorld['env'], 'now_ms' | 'after'>;

const read_method = 'disk.read';
const { chunk_bytes } = volume_chunks;
/** How long a request is retried. This is long enough for the other host's agent to restart. */
const retry_timeout_ms = 120_000;
const transient_errors = ['unreachable', 'broken', 'timeout', 'busy', 'remote-busy', 'closed'];

/** A disk on another host. */
export interface PeerDisk {
  readonly map: DataMap;
  readonly compress?: boolean;
  /** Sends a read request to the other host. */
  ask(params: ReadAsk): Promise<unknown>;
}

/** Copies the disk and flushes it on this host. Resolves to the number of bytes that were copied. */
export function copyDiskHere(
  env: Clock,
  from: PeerDisk,
  { storage, disk }: { readonly storage: StorageDriver; readonly disk: DiskSpec },
  options: LoopControl & Pick<CopyOptions, 'beforeWrite'>,
): Promise<number> {
  const packing = from.compress ? storage.packing : undefined;
  // After one request has failed for good, the others must not go on retrying.
  const failed = new AbortController();
  const signal = AbortSignal.any([failed.signal, ...(options.signal ? [options.signal] : [])]);
  const onRetry = (): void => options.waiting?.('the node that has the data, which does not answer');
  async function read({ offset, length }: Extent, hash = ''): Promise<Bytes | null> {
    const ask: ReadAsk = { disk: disk.uuid, offset, length, hash, ...(packing && { compress: true }) };
    let bytes = await askAgain(env, signal, () => from.ask(ask), onRetry).catch((error: unknown) => {
      failed.abort(error);
      throw error;
    });
    if (bytes === null) return null;
    if (packing && bytes instanceof Uint8Array && bytes.byteLength < length)
      bytes = await packing.unpack(bytes, length);
    if (bytes instanceof Uint8Array && bytes.byteLength === length) return pieceOf(bytes);
    throw new Error(`the other host did not return ${length} bytes at offset ${offset}`);
  }
  const target = hashedTarget(
    {
      map: mapVolume(storage, disk),
      write: (bytes, offset) => storage.write(disk, offset, bytes),
      sync: () => storage.sync(disk),
    },
    ({ offset, length }) => storage.hash(disk, offset, length, length).then(([hash = '']) => hash),
  );
  const size_bytes = disk.size * bytes_per_mib;
  return copyExtents({ map: from.map, read }, target, { ...options, ...volume_chunks, size_bytes });
}

/**
 * Retries a request after transient errors, until it succeeds, fails with another error, the retry timeout
 * expires, or the signal is aborted.
 */
export async function askAgain<T>(
  env: Clock,
  signal: AbortSignal,
  ask: () => Promise<T>,
  onRetry?: () => void,
): Promise<T> {
  const begun_ms = env.now_ms();
  for (let step = 0; ; step += 1) {
    signal.throwIfAborted();
    try {
      return await ask();
    } catch (error) {
      const is_transient = transient_errors.includes((error as { code?: string }).code ?? '');
      if (!is_transient || env.now_ms() - begun_ms > retry_timeout_ms) throw error;
      onRetry?.();
      await sleep(env, backoffDelay(100, 5_000, step));
    }
  }
}

export function needChunk(length: number): void {
  if (!(length > 0 && length <= chunk_bytes))
    throw new Error(`a range of ${length} bytes: expected at most ${chunk_bytes}`);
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
  needChunk(length);
  // Most copies go to a new disk. Looking for zeros takes far less time than hashing.
  const has_zeros = hash === hashOfZeros(length);
  if (!has_zeros && (await storage.hash(disk, offset, length, length))[0] === hash) return null;
  const bytes = await storage.read(disk, offset, length);
  if (has_zeros && isZero(bytes)) return null;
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

/** Returns an instance's disk on the node `from`, which serves it with {@link serveDiskReads}. */
export const diskOn = ({ ask }: ActionWorld, from: string, disk: string, compress: boolean): PeerDisk => ({
  compress,
  // Releases up to 0.3.0 lack this method, so their holes are hashed.
  map: orAllData((offset, end) => ask(from, 'disk.map', { disk, offset, end }, map_timeout_ms)),
  ask: (params) => ask(from, read_method, params),
});

/** Serves the data of disks, but only to nodes that the replicated state allows to read them. */
export function serveDiskReads(deps: {
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'storage'>;
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly node_uuid: string;
  catchUp(): Promise<void>;
}): void {
  const { state, drivers, mesh, node_uuid } = deps;
  async function diskFor(from: number, uuid: string): Promise<readonly [StorageDriver, DiskSpec]> {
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
    return [storageOf(drivers, disk.dev_type), spec];
  }
  mesh.handle(read_method, async (from, { disk, ...range }) =>
    readRange(...(await diskFor(from, disk)), range),
  );
  mesh.handle('disk.map', async (from, { disk, offset, end }) =>
    mapVolume(...(await diskFor(from, disk)))(offset, end),
  );
}
