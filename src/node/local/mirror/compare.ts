/**
 * Compares the two replicas of a mirrored disk while its guest writes, and changes neither. Both hosts hash
 * the same range. If the hashes differ, the range is compared block by block. A block that is being written
 * differs for a moment. A block is therefore reported only if, in several checks with pauses between them,
 * the local data was stable and the remote data differed from it.
 */
import type { StateView } from '../../../config/api.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import { type DataMap, orAllData } from '../../../drivers/storage/copy/data-map.ts';
import { type LoopControl, visitChunks } from '../../../drivers/storage/copy/visit-chunks.ts';
import { mapVolume } from '../../../drivers/storage/copy/volume-sides.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { type Drivers, hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import type { HashAsk } from '../../base/peer-calls.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { map_timeout_ms } from '../disks/peer-map.ts';
import { type MirroredDisk, otherNode, replicatedDisks } from './disks.ts';

export const hash_method = 'mirror.hash';

export interface Range {
  readonly offset: number;
  readonly length: number;
}

export interface Comparison {
  readonly compared_bytes: number;
  /** The first {@link max_ranges} ranges that differ. Adjacent blocks are merged into one range. */
  readonly differing: readonly Range[];
  readonly differing_bytes: number;
  /**
   * The size of the blocks that could not be judged, because the guest kept writing them during the checks.
   */
  readonly restless_bytes: number;
}

export const chunk_bytes = 4 << 20;
const block_bytes = 4096;
const sector_bytes = 512;
/** The hashes of a block and of a sector of zeros. */
const zero_hashes: readonly unknown[] = [
  'rX+sslhvxulmwATX0dFrAk9YBf98tHx6hdq9i0iJLKc=',
  'B2onx55azio9R/ndLoPk/26ohys8Ihj2bJK4m1XzZWA=',
];
const max_checks = 6;
/**
 * A block is reported if it was locally stable and differed from the other replica in this many of the
 * checks.
 */
const needed = 3;
const recheck_delay_ms = 250;
const max_ranges = 20;

/** Returns the hashes of a range, one for each block of `block_bytes`. */
export type Hasher = (ask: Omit<HashAsk, 'disk'>) => Promise<readonly string[]>;

export interface CompareOptions extends LoopControl {
  readonly size_bytes: number;
  /** The maps of both replicas. A chunk is skipped if it is a hole in both. */
  readonly maps: readonly DataMap[];
  /**
   * True if the guest may discard data. Discarded data may read as zeros on only one replica, which then does
   * not count as a difference.
   */
  readonly discards?: boolean;
  pause(delay_ms: number): Promise<void>;
}

export async function compareCopies(
  own: Hasher,
  other: Hasher,
  options: CompareOptions,
): Promise<Comparison> {
  const { size_bytes, maps } = options;
  const differing: Range[] = [];
  let restless_bytes = 0;
  await visitChunks(maps, { ...options, chunk_bytes, concurrency: 1 }, async ({ offset, length }) => {
    const whole = { offset, length, block_bytes: length };
    const [one, two] = await Promise.all([own(whole), other(whole)]);
    if (one[0] !== two[0]) {
      const found = await compareBlocks(own, other, { offset, length }, options);
      for (const at of found.differing) join(differing, { offset: at, length: block_bytes });
      restless_bytes += found.restless * block_bytes;
    }
    return length;
  });
  const differing_bytes = differing.reduce((sum, { length }) => sum + length, 0);
  return {
    compared_bytes: size_bytes,
    differing: differing.slice(0, max_ranges),
    differing_bytes,
    restless_bytes,
  };
}

const agreeOrZero = (a: string, b: string | undefined): boolean =>
  a === b || zero_hashes.includes(a) || zero_hashes.includes(b);

/**
 * Returns whether the guest's discard (TRIM) requests can reach its replicas. This is the value for
 * {@link CompareOptions.discards}. The parameter alone does not decide, because most versions of QEMU drop
 * the discards of a mirrored disk, and a write that a sparse replica has lost reads as zeros too.
 */
export async function mayDiscard(
  { state, drivers }: { readonly state: StateView; readonly drivers: Drivers },
  instance: Instance,
): Promise<boolean> {
  const hvparams = fillHvParams(state.get('cluster', 'cluster')!, instance);
  if (hvparams['disk_discard'] !== 'unmap') return false;
  if (!usesDiskGate(instance.disk_template)) return true;
  const { mirror } = hypervisorOf(drivers, instance.hypervisor);
  const support = await mirror?.probe?.(hvparams).catch(() => undefined);
  return support?.discards !== false;
}

async function compareBlocks(
  own: Hasher,
  other: Hasher,
  range: Range,
  { pause, discards }: CompareOptions,
): Promise<{ readonly differing: readonly number[]; readonly restless: number }> {
  const ask = { ...range, block_bytes };
  /**
   * Counts how often each block was locally stable and differed. A block that matches even once is removed.
   */
  const suspects = new Map<number, number>();
  for (let look = 0; look < max_checks; look += 1) {
    const before = await own(ask);
    const there = await other(ask);
    const after = await own(ask);
    for (const [at, hash] of there.entries()) {
      if (look > 0 && !suspects.has(at)) continue;
      if (hash === before[at] || hash === after[at]) suspects.delete(at);
      else if (discards && agreeOrZero(hash, after[at])) suspects.delete(at);
      else suspects.set(at, (suspects.get(at) ?? 0) + (before[at] === after[at] ? 1 : 0));
    }
    if (suspects.size === 0) break;
    await pause(recheck_delay_ms);
  }
  // The guest may have discarded or rewritten only a part of a block.
  for (const at of discards ? [...suspects.keys()] : []) {
    const sectors = {
      offset: range.offset + at * block_bytes,
      length: block_bytes,
      block_bytes: sector_bytes,
    };
    const [here, there] = await Promise.all([own(sectors), other(sectors)]);
    if (here.every((hash, sector) => agreeOrZero(hash, there[sector]))) suspects.delete(at);
  }
  const differing = [...suspects].filter(([, times]) => times >= needed).map(([at]) => at);
  return {
    differing: differing.sort((a, b) => a - b).map((at) => range.offset + at * block_bytes),
    restless: suspects.size - differing.length,
  };
}

function join(ranges: Range[], next: Range): void {
  const last = ranges.at(-1);
  if (last !== undefined && last.offset + last.length === next.offset)
    ranges[ranges.length - 1] = { offset: last.offset, length: last.length + next.length };
  else ranges.push(next);
}

export function hasherOf(storage: StorageDriver, spec: DiskSpec): Hasher {
  return ({ offset, length, block_bytes: each }) => storage.hash(spec, offset, length, each);
}

/** Returns the maps of this host's replica and of the other one. */
export function replicaMaps(
  { drivers, ask, node_uuid }: Pick<ActionWorld, 'drivers' | 'ask' | 'node_uuid'>,
  mirrored: MirroredDisk,
): readonly DataMap[] {
  const { disk, spec } = mirrored;
  const other = otherNode(mirrored, node_uuid);
  return [
    mapVolume(storageOf(drivers, disk.dev_type), spec),
    // Releases up to 0.3.0 lack this method, so their holes are hashed.
    orAllData((offset, end) => ask(other, 'mirror.map', { disk: disk.uuid, offset, end }, map_timeout_ms)),
  ];
}

/** Answers other nodes' requests for the hashes and the holes of the replicas on this host. */
export function serveHashes(deps: {
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'storage'>;
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly node_uuid: string;
}): void {
  const { state, drivers, mesh, node_uuid } = deps;
  function replicaOf(uuid: string): readonly [StorageDriver, DiskSpec] {
    const instance = state.get('instances', state.get('disks', uuid)?.instance ?? '');
    const found = instance && replicatedDisks(state, instance).find(({ disk }) => disk.uuid === uuid);
    if (!found?.mirror.nodes.includes(node_uuid)) throw new Error(`disk ${uuid} has no replica on this node`);
    return [storageOf(drivers, found.disk.dev_type), found.spec];
  }
  mesh.handle('mirror.map', async (_from, { disk, offset, end }) =>
    mapVolume(...replicaOf(disk))(offset, end),
  );
  mesh.handle(hash_method, async (_from, { disk, offset, length, block_bytes: each }) => {
    const [storage, spec] = replicaOf(disk);
    if (!(length > 0 && length <= chunk_bytes && each > 0 && length / each <= chunk_bytes / block_bytes))
      throw new Error(
        `invalid range of ${length} bytes in blocks of ${each}: expected at most ${chunk_bytes}`,
      );
    return await storage.hash(spec, offset, length, each);
  });
}
