/** Checks whether a disk, or a copy of one, has the contents that it must have. This module does no I/O. */
import { type Head, headOf, headSector, sector_bytes, writeRecord } from './guest.ts';

/** What is known about one disk at one time. */
export interface Content {
  /** The disk's contents before the guest's first record, in the disk's full size. */
  readonly base: Buffer;
  readonly head: Head;
  /**
   * The complete contents. Null if a guest may have written to the disk since, in which case `head` is a
   * lower bound.
   */
  readonly bytes: Buffer | null;
  /**
   * What the other replica holds, if a write was under way when the guest was killed and reached only one of
   * them.
   */
  readonly other?: Buffer;
}

export const mib = 1 << 20;

export function fresh(data: Buffer, size_mib: number): Content {
  const base = Buffer.concat([data], size_mib * mib);
  return { base, head: headOf(base), bytes: base };
}

export const blank = (size_mib: number): Content => fresh(Buffer.alloc(0), size_mib);

export const sizeOf = ({ base }: Content): number => base.length / mib;

/** Returns the contents after growing the disk. The new part is zeroed. */
export function grown({ base, head, bytes }: Content, size_mib: number): Content {
  const pad = (data: Buffer): Buffer => Buffer.concat([data], size_mib * mib);
  return { base: pad(base), head, bytes: bytes && pad(bytes) };
}

/** An installation replaces the start of a stopped instance's disk, and keeps the rest. */
export function installed(old: Content, data: Buffer): Content {
  return fresh(Buffer.concat([data, old.bytes!.subarray(data.length)]), sizeOf(old));
}

const sectorOf = (disk: Buffer, sector: number): Buffer =>
  disk.subarray(sector * sector_bytes, (sector + 1) * sector_bytes);

function differingSectors(a: Buffer, b: Buffer): readonly number[] {
  const all = Array.from({ length: a.length / sector_bytes }, (_, sector) => sector);
  return all.filter((sector) => !sectorOf(a, sector).equals(sectorOf(b, sector)));
}

function assertEqual(found: Buffer, expected: Buffer, what: string): void {
  if (found.equals(expected)) return;
  if (found.length !== expected.length)
    throw new Error(`${what} has ${found.length} bytes, but must have ${expected.length}`);
  const wrong = differingSectors(found, expected);
  const start = (disk: Buffer, sector: number): number => sectorOf(disk, sector).readUInt32LE(0);
  const examples = wrong
    .slice(0, 6)
    .map((sector) => `sector ${sector} begins with ${start(found, sector)}, not ${start(expected, sector)}`);
  throw new Error(
    `${what} differs in ${wrong.length} sectors, and its head is at record ${headOf(found).n}: ${examples.join('; ')}`,
  );
}

/** Returns the expected disk with this head and the records up to `last`. */
export function replayed(base: Buffer, head: Head, last: number): Buffer {
  const disk = Buffer.from(base);
  headSector(head).copy(disk, sector_bytes);
  for (let n = 1; n <= last; n += 1) writeRecord(disk, head, n);
  return disk;
}

/**
 * Asserts that `later` continues the history of `earlier`. Only the write that was in flight at `earlier` may
 * have been lost.
 */
function assertFollows(earlier: Head, later: Head, what: string): void {
  const certain = earlier.n - 1;
  if (later.n < certain)
    throw new Error(`${what}: record ${earlier.n} is followed by record ${later.n}, so writes were lost`);
  const history = ({ boots }: Head): string => JSON.stringify(boots.filter(({ first }) => first <= certain));
  if (history(earlier) !== history(later))
    throw new Error(`${what}: this is another history: ${history(later)} in place of ${history(earlier)}`);
}

/** Checks a disk that nothing is writing to, and returns its contents. */
export function judgeStill(known: Content, bytes: Buffer, what: string): Content {
  if (known.bytes !== null) {
    assertEqual(bytes, known.bytes, what);
    return known;
  }
  const head = headOf(bytes);
  assertFollows(known.head, head, what);
  const expected = replayed(known.base, head, head.n - 1);
  if (!bytes.equals(expected)) {
    if (head.n > 0) writeRecord(expected, head, head.n);
    assertEqual(bytes, expected, what);
  }
  return { base: known.base, head, bytes };
}

/**
 * Checks the replicas of a stopped instance's disk. The primary comes first. Replicas in sync have every
 * acknowledged write. The one write that was in flight when the guest was killed may be on only one of them,
 * until a resync.
 */
export function judgeReplicas(known: Content, replicas: readonly { bytes: Buffer; what: string }[]): Content {
  const [primary, secondary] = replicas.map(({ bytes, what }) =>
    known.other?.equals(bytes)
      ? { base: known.base, head: headOf(bytes), bytes }
      : judgeStill(known, bytes, what),
  );
  const { other: _resolved, ...content } = primary!;
  if (secondary === undefined || secondary.bytes!.equals(content.bytes!)) return content;
  if (differingSectors(secondary.bytes!, content.bytes!).length > 1)
    assertEqual(secondary.bytes!, content.bytes!, replicas[1]!.what);
  return { ...content, other: secondary.bytes! };
}

/**
 * Checks a disk that was read while its head advanced from `before` to `after`. The sectors that were written
 * meanwhile are left to the next check.
 */
export function judgeLive(known: Content, before: Head, bytes: Buffer, after: Head, what: string): Content {
  assertFollows(known.head, before, what);
  assertFollows(before, headOf(bytes), what);
  assertFollows(before, after, what);
  const expected = replayed(known.base, after, before.n - 1);
  const unsettled = [1];
  for (let n = Math.max(1, before.n); n <= after.n; n += 1) unsettled.push(writeRecord(expected, after, n));
  for (const sector of unsettled) sectorOf(bytes, sector).copy(expected, sector * sector_bytes);
  assertEqual(bytes, expected, what);
  return { base: known.base, head: after, bytes: null };
}

/** Checks a copy that was made after its source held `before`, and before it held `after`. */
export function judgeCopy(before: Content, bytes: Buffer, after: Content, what: string): Content {
  const copy = judgeStill(before, bytes, what);
  assertFollows(copy.head, after.head, `the source of ${what}`);
  return copy;
}

/**
 * Asserts that the copies of several disks are from the same instant.
 * @param disks The disks that one guest was writing to.
 */
export function assertOneInstant(disks: readonly Content[], what: string): void {
  const rounds = disks.map(({ head }) => head.round);
  if (Math.max(...rounds) - Math.min(...rounds) > 1)
    throw new Error(`${what} is not of one instant: its disks are in the rounds ${rounds.join(', ')}`);
  const unfinished = disks.filter(({ base, head, bytes }) => !bytes!.equals(replayed(base, head, head.n)));
  if (unfinished.length > 1)
    throw new Error(`${what} is not of one instant: ${unfinished.length} disks lack their last record`);
}
