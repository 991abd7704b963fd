/**
 * Models the data and metadata that DRBD stores on a host's disk, which survive a power cut. Also compares
 * two volumes to find the newer one. Each simulated write of a guest is a numbered "record".
 */

/** The number of the last record in each block; 0 for a block that was never written. */
export type Blocks = number[];

const block_count = 16;
export const all_blocks = 2 ** block_count - 1;

export const emptyBlocks = (): Blocks => Array.from({ length: block_count }, () => 0);

/**
 * Maps a record number to its block. Each block is written half as often as the previous one, so a record
 * that a replica missed is not soon overwritten.
 */
export const blockOf = (record: number): number => (31 - Math.clz32(record & -record)) % block_count;

export interface Volume {
  /** The size in MiB. */
  size: number;
  readonly blocks: Blocks;
  /** The blocks that the peer may lack, one bit each. */
  dirty: number;
  /** The activity log: blocks that count as dirty if the host crashes as a primary. */
  active: number;
  /** The generation identifier of the data. */
  current: number;
  /** The generation that `dirty` is relative to; 0 for none. */
  base: number;
  /** Earlier generations, the latest first. */
  history: readonly number[];
  consistent: boolean;
  /**
   * Whether the peer was outdated or inconsistent when its state was last known. DRBD then does not run the
   * fence-peer handler.
   */
  peer_outdated: boolean;
  /** Set while the device is primary, and after a crash as a primary until the next resync. */
  was_primary: boolean;
}

/** The generation of a volume that has never had data. */
export const just_created = -1;

export const newVolume = (size: number): Volume => ({
  size,
  blocks: emptyBlocks(),
  dirty: 0,
  active: 0,
  current: just_created,
  base: 0,
  history: [],
  consistent: false,
  peer_outdated: false,
  was_primary: false,
});

/** DRBD remembers two earlier generations. */
export function setBase(volume: Volume, base: number): void {
  if (volume.base !== 0) volume.history = [volume.base, ...volume.history].slice(0, 2);
  volume.base = base;
}

/** Starts a new data generation, because the data is about to differ from the peer's. */
export function beginGeneration(volume: Volume, id: number): void {
  if (volume.base !== 0) return;
  volume.base = volume.current;
  volume.current = id;
}

/**
 * The result of comparing two volumes. With `full`, the bitmaps of changed blocks do not cover the
 * difference, so the whole volume must be copied.
 */
export type Comparison =
  | { readonly kind: 'equal' | 'unrelated' }
  | { readonly kind: 'split-brain'; readonly full: boolean }
  | { readonly kind: 'newer'; readonly source: Volume; readonly full: boolean };

/**
 * Determines from the generation identifiers which volume has the newer data, as DRBD does when two devices
 * connect.
 * @param crashed The volumes whose hosts crashed as a primary.
 */
export function compareGenerations(a: Volume, b: Volume, crashed: readonly Volume[]): Comparison {
  const used = [a, b].filter(({ current }) => current !== just_created);
  if (used.length === 1) return { kind: 'newer', source: used[0]!, full: true };
  if (a.current === b.current) {
    const unfinished = [a, b].filter(({ base }) => base !== 0);
    const source = unfinished.length === 1 ? unfinished[0] : crashed[0];
    return source === undefined ? { kind: 'equal' } : { kind: 'newer', source, full: false };
  }
  for (const [source, target] of [
    [a, b],
    [b, a],
  ] as const) {
    if (target.current === source.base) return { kind: 'newer', source, full: false };
    if (source.history.includes(target.current)) return { kind: 'newer', source, full: true };
  }
  if (a.base !== 0 && a.base === b.base) return { kind: 'split-brain', full: false };
  return a.history.some((id) => b.history.includes(id))
    ? { kind: 'split-brain', full: true }
    : { kind: 'unrelated' };
}
