/**
 * Decides where a new or growing logical volume gets its space, or why there is none. This module does no
 * I/O.
 *
 * LVM rounds a size up to whole extents on every stripe. The guest could then use the extra space, which
 * backups and copies would omit because they use the configured size of the disk. So LVM is only ever asked
 * for a size that it does not round.
 */

import { DriverError } from '../../types.ts';
import type { LogicalVolume, PhysicalVolume, VolumeGroup } from './types.ts';

export interface Wish {
  readonly name: string;
  readonly size_mib: number;
  /** The maximum number of stripes of a new volume. */
  readonly stripes: number;
  /** The thin pool for a new volume, or ''. */
  readonly thin_pool: string;
  /** True if the volume must share no physical volume with another one. */
  readonly exclusive: boolean;
  /** How many physical volumes a new exclusive volume gets; 0 if the disk does not say. */
  readonly spindles: number;
  /** True if the size may be rounded up. */
  readonly round: boolean;
}

export interface Layout {
  readonly size_mib: number;
  /** The space that is added to the volume. */
  readonly more_mib: number;
  /** The number of stripes of the added part, or 0 for a thin volume. */
  readonly stripes: number;
  /** The physical volumes that it may use, the emptiest first. */
  readonly devices: readonly string[];
  readonly thin_pool: string;
}

/**
 * As in Ganeti, 3 % of an exclusive physical volume stay free, so that the disk also fits on a slightly
 * smaller one.
 */
const exclusive_reserve = 1.03;
const space_hint = 'extend the volume group, choose another node, or use a smaller disk';

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

/**
 * Rounds up to a whole number of MiB that is a multiple of `unit_mib`. The unit can be fractional, because an
 * extent can be smaller than 1 MiB.
 */
function roundUp(size_mib: number, unit_mib: number): number {
  let count = Math.ceil(size_mib / unit_mib);
  while (!Number.isInteger(count * unit_mib)) count++;
  return count * unit_mib;
}

function usable({ physical }: VolumeGroup): readonly PhysicalVolume[] {
  return physical
    .filter(({ allocatable, missing }) => allocatable && !missing)
    .sort((a, b) => b.free_mib - a.free_mib);
}

/** The physical volumes that a new exclusive volume can get. */
export function freeSpindles(group: VolumeGroup): readonly PhysicalVolume[] {
  return usable(group).filter(({ size_mib, free_mib }) => free_mib === size_mib);
}

/** The space that new thick volumes can get. */
export function allocatableMib(group: VolumeGroup, exclusive: boolean): number {
  return Math.floor(sum((exclusive ? freeSpindles(group) : usable(group)).map(({ free_mib }) => free_mib)));
}

export function freeInPool({ size_mib, pool }: LogicalVolume): number {
  return Math.floor((size_mib * (100 - (pool?.data_percent ?? 0))) / 100);
}

/** Why a thin pool is not safe for guests; undefined if it is. */
export function thinPoolProblem(group: VolumeGroup, name: string): string | undefined {
  const id = `${group.name}/${name}`;
  const pool = group.volumes.find((volume) => volume.name === name)?.pool;
  if (pool === undefined) return `thin pool ${id} does not exist`;
  if (pool.failed) return `thin pool ${id} has failed or its metadata is full; see lvmthin(7) for the repair`;
  if (!pool.zeroes) return `thin pool ${id} would show guests earlier data; run: lvchange --zero y ${id}`;
  if (!pool.errors_when_full)
    return `thin pool ${id} would let guests hang when it is full; run: lvchange --errorwhenfull y ${id}`;
  return undefined;
}

function noSpace(place: string, more_mib: number, free_mib: number, hint = space_hint): DriverError {
  const text = `not enough space in ${place}: ${more_mib} MiB are needed, ${free_mib} MiB are free`;
  return new DriverError('no-space', text, hint);
}

/**
 * Plans a thin volume. As for a sparse file, the whole disk must fit into the pool now, although it takes
 * space only as it is written.
 */
function thin(group: VolumeGroup, thin_pool: string, had_mib: number, more_mib: number): Layout {
  const problem = thinPoolProblem(group, thin_pool);
  if (problem !== undefined) throw new DriverError('invalid', problem);
  const free_mib = freeInPool(group.volumes.find(({ name }) => name === thin_pool)!);
  const id = `${group.name}/${thin_pool}`;
  if (more_mib > free_mib) throw noSpace(`thin pool ${id}`, more_mib, free_mib, `extend it with lvextend`);
  return { size_mib: had_mib + more_mib, more_mib, stripes: 0, devices: [], thin_pool };
}

/** Plans a thick volume. As in Ganeti, the number of stripes is reduced until the volume fits. */
function thick(
  group: VolumeGroup,
  candidates: readonly PhysicalVolume[],
  { had_mib, more_mib, most_stripes }: { had_mib: number; more_mib: number; most_stripes: number },
  round: boolean,
): Layout {
  const layout = (mib: number, stripes: number, on: readonly PhysicalVolume[]): Layout => {
    return {
      size_mib: had_mib + mib,
      more_mib: mib,
      stripes,
      devices: on.map(({ name }) => name),
      thin_pool: '',
    };
  };
  for (let stripes = Math.min(most_stripes, candidates.length); stripes > 1; stripes--) {
    const rounded = roundUp(more_mib, group.extent_mib * stripes);
    if ((round || rounded === more_mib) && candidates[stripes - 1]!.free_mib >= rounded / stripes)
      return layout(rounded, stripes, candidates.slice(0, stripes));
  }
  const free_mib = Math.floor(sum(candidates.map((each) => each.free_mib)));
  if (more_mib > free_mib) throw noSpace(`volume group ${group.name}`, more_mib, free_mib);
  return layout(more_mib, 1, candidates);
}

/** The most that an exclusive volume may use of each of its physical volumes. */
function spindleMib({ physical, extent_mib }: VolumeGroup): number {
  const smallest = Math.min(...physical.map(({ size_mib }) => size_mib));
  return Math.ceil(smallest / exclusive_reserve / extent_mib) * extent_mib;
}

function newExclusive(group: VolumeGroup, size_mib: number, { spindles, thin_pool, round }: Wish): Layout {
  if (thin_pool !== '') throw new DriverError('invalid', 'exclusive storage cannot use a thin pool');
  const least = Math.ceil(size_mib / spindleMib(group));
  if (spindles < least)
    throw new DriverError(
      'invalid',
      `with exclusive storage, a disk of ${size_mib} MiB needs spindles=${least} or more`,
    );
  const free = freeSpindles(group);
  if (free.length < spindles)
    throw new DriverError(
      'no-space',
      `not enough empty physical volumes in volume group ${group.name}: the disk needs ${spindles}, and it has ${free.length}`,
      space_hint,
    );
  // Use one stripe on each spindle. With fewer stripes, some of the disk's physical volumes would stay empty
  // and could be given to another disk.
  const rounded = roundUp(size_mib, group.extent_mib * spindles);
  if (rounded !== size_mib && !round) throw notWhole(group, size_mib, spindles);
  const devices = free.slice(0, spindles).map(({ name }) => name);
  return { size_mib: rounded, more_mib: rounded, stripes: spindles, devices, thin_pool: '' };
}

function notWhole({ name, extent_mib }: VolumeGroup, size_mib: number, stripes = 1): DriverError {
  const unit = `the extent size of volume group ${name}${stripes > 1 ? ` times ${stripes} spindles` : ''}`;
  return new DriverError(
    'invalid',
    `disk size ${size_mib} MiB is not a multiple of ${extent_mib * stripes} MiB, ${unit}`,
    `grow the disk to ${roundUp(size_mib, extent_mib * stripes)} MiB`,
  );
}

/** The physical volumes on which a volume can grow. */
function devicesForGrowth(
  group: VolumeGroup,
  volume: LogicalVolume,
  request: Wish,
): readonly PhysicalVolume[] {
  if (!request.exclusive) return usable(group);
  const max_mib = volume.parts.length * spindleMib(group);
  if (request.size_mib > max_mib)
    throw new DriverError(
      'no-space',
      `with exclusive storage, a disk grows only within its own physical volumes, which hold ${max_mib} MiB`,
    );
  return usable(group).filter(({ name }) => volume.parts.some(({ device }) => device === name));
}

/** Plans the creation of a volume, or its growth if it exists. @throws DriverError */
export function planLayout(group: VolumeGroup, request: Wish): Layout {
  const volume = group.volumes.find(({ name }) => name === request.name);
  const had_mib = volume?.size_mib ?? 0;
  if (had_mib >= request.size_mib)
    return { size_mib: Math.ceil(had_mib), more_mib: 0, stripes: 0, devices: [], thin_pool: '' };
  if (group.physical.some(({ missing }) => missing)) throw new DriverError('failed', missingText(group));
  const size_mib = roundUp(request.size_mib, group.extent_mib);
  if (size_mib !== request.size_mib && !request.round) throw notWhole(group, request.size_mib);
  if (volume === undefined && request.exclusive) return newExclusive(group, size_mib, request);
  const more_mib = size_mib - had_mib;
  const thin_pool = volume?.in_pool ?? request.thin_pool;
  if (thin_pool !== '') return thin(group, thin_pool, had_mib, more_mib);
  const candidates = volume === undefined ? usable(group) : devicesForGrowth(group, volume, request);
  const most_stripes = volume?.stripes ?? request.stripes;
  return thick(group, candidates, { had_mib, more_mib, most_stripes }, request.round);
}

export function missingText({ name }: VolumeGroup): string {
  return `volume group ${name} is missing a physical volume; reconnect it, or run skein node repair-storage`;
}

/** The group as it will be once the layout is allocated, for the next disk of the same request. */
export function afterLayout(
  group: VolumeGroup,
  { more_mib, stripes, devices, thin_pool }: Layout,
): VolumeGroup {
  const free = new Map(group.physical.map(({ name, free_mib }) => [name, free_mib]));
  let left_mib = more_mib;
  for (const device of devices) {
    const taken_mib = Math.min(free.get(device)!, left_mib, more_mib / stripes);
    free.set(device, free.get(device)! - taken_mib);
    left_mib -= taken_mib;
  }
  const filled = (volume: LogicalVolume): LogicalVolume => {
    if (volume.name !== thin_pool || volume.pool === undefined) return volume;
    const data_percent = volume.pool.data_percent + (100 * more_mib) / volume.size_mib;
    return { ...volume, pool: { ...volume.pool, data_percent } };
  };
  return {
    ...group,
    physical: group.physical.map((each) => ({ ...each, free_mib: free.get(each.name)! })),
    volumes: group.volumes.map(filled),
  };
}
