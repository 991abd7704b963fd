/**
 * The file format of one segment of the Raft log. This module encodes, decodes and scans it, and does no I/O.
 *
 *     0        slot A   Two header copies, written alternately. Each holds the hard state (term, vote
 *     4,096    slot B   and commit index), and the offset up to which the file is known to be durable.
 *     8,192    records  The entries of a batch, then that batch's seal, then the next batch …
 *
 * A batch is the data that one write and one sync made durable. It counts either completely or not at all,
 * and ends with a record called the seal. The next batch is written only after the previous one has been
 * synced. A bad record is therefore corruption if the slot says that it was durable, or if a later batch
 * follows it.
 *
 * In the last batch, a bad record is a torn write if whole sectors or the end of the write are missing. Such
 * a write was never reported as durable. If the whole write is present but some of it is wrong, that is
 * corruption too.
 *
 * A missing sector reads as zeros, but a written sector may also be all zeros. The seal therefore records how
 * many sectors of its batch were blank when written. A sector that holds part of the seal is never blank,
 * because the seal begins and ends with a non-zero byte.
 *
 * The hard state is stored in the seal and, at least a page away, in the slot. Both are written under the
 * same sync. Zeros at the end of a file are preallocated space, because no batch ends with a zero.
 */

import type { Entry, EntryKind, HardState } from '../types.ts';
import { chain_bytes, chainHash, crc32, sameBytes } from './crc.ts';

/** Where the records of a segment begin. */
export const records_offset = 8192;
const slot_offsets = [0, 4096] as const;
const record_magic = 0x4c4e4b53;
const slot_magic = 0x544f4c53;
const format_version = 1;
/**
 * The unit in which a disk writes. A torn write lacks whole sectors, or its part of its first or last sector.
 */
const sector_bytes = 512;
const header_bytes = 56;
/** Numbers are stored as two 32-bit halves. This is the weight of the upper half. */
const half = 2 ** 32;
const seal_bytes = 20;
const seal_record_bytes = header_bytes + seal_bytes;
const slot_bytes = 128;
/** The maximum size of a record. A larger length field indicates damage. */
export const max_record_bytes = 64 * 1024 * 1024;

const kind_codes: Readonly<Record<EntryKind | 'seal', number>> = { empty: 1, command: 2, config: 3, seal: 4 };
const kinds = new Map(Object.entries(kind_codes).map(([name, code]) => [code, name as EntryKind | 'seal']));

/** The position after a batch, which links the next batch to everything written before it. */
export interface ChainPoint {
  readonly chain: Uint8Array;
  /** Number of the last sealed batch; counts up over all segments. */
  readonly batch: number;
  readonly last_index: number;
}

export interface Slot {
  readonly segment: number;
  readonly sequence: number;
  readonly hard_state: HardState;
  /** The number of the batch to which this hard state belongs. */
  readonly batch: number;
  /** Everything before this offset was synced when the slot was written. */
  readonly durable_end: number;
  /** The segment is full and its successor exists. */
  readonly sealed: boolean;
  /** The end of the previous segment, which the first record of this segment follows. */
  readonly base: ChainPoint;
}

/** The offset of slot 0 or 1. */
export function slotOffset(which: 0 | 1): number {
  return slot_offsets[which];
}

export function encodeSlot(slot: Slot): Uint8Array {
  const bytes = Buffer.allocUnsafe(slot_bytes).fill(0);
  bytes.writeUInt32LE(slot_magic, 0);
  bytes.writeUInt32LE(format_version, 8);
  bytes.writeUInt32LE(slot.sealed ? 1 : 0, 12);
  const numbers = [
    slot.segment,
    slot.sequence,
    slot.hard_state.term,
    slot.hard_state.vote,
    slot.hard_state.commit,
    slot.batch,
    slot.durable_end,
    slot.base.batch,
    slot.base.last_index,
  ];
  const view = new DataView(bytes.buffer, bytes.byteOffset, slot_bytes);
  numbers.forEach((value, i) => {
    writeNumber(view, 16 + i * 8, value);
  });
  bytes.set(slot.base.chain, 16 + numbers.length * 8);
  bytes.writeUInt32LE(crc32(bytes.subarray(8)), 4);
  return bytes;
}

function decodeSlot(file: Buffer, which: 0 | 1): Slot | null {
  const at = slot_offsets[which];
  if (file.length < at + slot_bytes) return null;
  const bytes = file.subarray(at, at + slot_bytes);
  if (bytes.readUInt32LE(0) !== slot_magic || bytes.readUInt32LE(4) !== crc32(bytes.subarray(8))) return null;
  if (bytes.readUInt32LE(8) !== format_version) return null;
  const number = (i: number) => readNumber(bytes, 16 + i * 8);
  return {
    segment: number(0),
    sequence: number(1),
    hard_state: { term: number(2), vote: number(3), commit: number(4) },
    batch: number(5),
    durable_end: number(6),
    sealed: bytes.readUInt32LE(12) === 1,
    base: {
      batch: number(7),
      last_index: number(8),
      chain: new Uint8Array(bytes.subarray(88, 88 + chain_bytes)),
    },
  };
}

/**
 * Encodes a batch that will be written at `offset` of the file. Returns its bytes, and the chain point for
 * the next batch.
 */
export function encodeBatch(
  entries: readonly Entry[],
  hard_state: HardState,
  after: ChainPoint,
  offset: number,
): { readonly bytes: Uint8Array; readonly end: ChainPoint } {
  const batch = after.batch + 1;
  const last_index = entries.at(-1)?.index ?? after.last_index;
  const size = entries.reduce((sum, e) => sum + header_bytes + e.data.length, seal_record_bytes);
  // An uninitialized buffer is safe, because every byte is written below.
  const bytes = Buffer.allocUnsafe(size);
  const view = new DataView(bytes.buffer, bytes.byteOffset, size);
  // Not `subarray`, which is several times slower for a Buffer.
  const part = (from: number, to: number) => new Uint8Array(view.buffer, view.byteOffset + from, to - from);
  let at = 0;
  let chain = after.chain;
  const put = (kind: EntryKind | 'seal', index: number, term: number, data: Uint8Array) => {
    if (header_bytes + data.length > max_record_bytes)
      throw new RangeError(`log record of ${data.length} bytes`);
    const end = at + header_bytes + data.length;
    view.setUint32(at, record_magic, true);
    view.setUint32(at + 8, data.length, true);
    view.setUint32(at + 12, kind_codes[kind] | (format_version << 8), true);
    writeNumber(view, at + 16, batch);
    writeNumber(view, at + 24, index);
    writeNumber(view, at + 32, term);
    bytes.set(chain, at + 40);
    bytes.set(data, at + header_bytes);
    view.setUint32(at + 4, crc32(part(at + 8, end)), true);
    chain = chainHash(part(at, end));
    at = end;
  };
  for (const entry of entries) put(entry.kind, entry.index, entry.term, entry.data);
  const seal_data = Buffer.allocUnsafe(seal_bytes);
  const seal = new DataView(seal_data.buffer, seal_data.byteOffset, seal_bytes);
  writeNumber(seal, 0, hard_state.vote);
  writeNumber(seal, 8, hard_state.commit);
  // Count the blank sectors before the one in which the seal begins, which is never blank. The count is
  // stored inverted, so that the seal's last byte is not zero.
  const before_seal = Math.max(offset, sectorStart(offset + at));
  seal.setUint32(16, ~blankSectors(part(0, before_seal - offset), offset) >>> 0, true);
  put('seal', last_index, hard_state.term, seal_data);
  return { bytes, end: { chain, batch, last_index } };
}

export interface ScannedBatch {
  readonly entries: readonly Entry[];
  readonly hard_state: HardState;
  readonly end: ChainPoint;
}

export interface ScannedSegment {
  /** The newest readable slot; null when neither is. */
  readonly slot: Slot | null;
  /** Which of the two header copies `slot` was read from. */
  readonly which: 0 | 1;
  readonly batches: readonly ScannedBatch[];
  /** Where the last sealed batch ends. */
  readonly end: number;
  /** The state of the bytes after `end`. For `corrupt`, `offset` is the start of the first bad record. */
  readonly tail:
    | { readonly type: 'clean' }
    | { readonly type: 'torn'; readonly offset: number; readonly bytes: number }
    | { readonly type: 'corrupt'; readonly offset: number; readonly index: number; readonly reason: string };
}

interface RawRecord {
  readonly kind: EntryKind | 'seal';
  readonly batch: number;
  readonly index: number;
  readonly term: number;
  readonly previous: Uint8Array;
  readonly data: Uint8Array;
  readonly bytes: Buffer;
}

/** Reads a whole segment file. Entries are copied out of `content`. */
export function scanSegment(content: Uint8Array): ScannedSegment {
  const file = Buffer.from(content.buffer, content.byteOffset, content.byteLength);
  const written_end = endOfWritten(file);
  const slots = [decodeSlot(file, 0), decodeSlot(file, 1)] as const;
  const which = (slots[1]?.sequence ?? -1) > (slots[0]?.sequence ?? -1) ? 1 : 0;
  const slot = slots[which];
  if (slot === null) return { slot, which, batches: [], end: records_offset, tail: { type: 'clean' } };

  const batches: ScannedBatch[] = [];
  let sealed_end = records_offset;
  let point = slot.base;
  let at = records_offset;
  let chain = point.chain;
  let open: Entry[] = [];
  let reason = 'the record is incomplete or fails its checksum';
  while (at < written_end) {
    const record = readRecord(file, at);
    if (record === null) break;
    if (!sameBytes(record.previous, chain) || record.batch !== point.batch + 1) {
      reason = 'the record does not follow its predecessor';
      break;
    }
    at += record.bytes.length;
    chain = chainHash(record.bytes);
    if (record.kind !== 'seal') {
      open.push({ index: record.index, term: record.term, kind: record.kind, data: record.data });
      continue;
    }
    // This record is a seal. Its matching chain hash proves that all entries of the batch came before it.
    if (record.data.length !== seal_bytes) {
      reason = 'the end marker has the wrong length';
      at -= record.bytes.length;
      break;
    }
    const hard_state = sealedState(record);
    point = { chain, batch: record.batch, last_index: record.index };
    batches.push({ entries: open, hard_state, end: point });
    open = [];
    sealed_end = at;
  }
  const found = { slot, which, batches, end: sealed_end } as const;
  if (sealed_end === written_end && sealed_end >= slot.durable_end)
    return { ...found, tail: { type: 'clean' } };
  const index = (open.at(-1)?.index ?? point.last_index) + 1;
  if (sealed_end < slot.durable_end) {
    return {
      ...found,
      tail: { type: 'corrupt', offset: at, index, reason: `${reason}, and it had been synced` },
    };
  }
  if (laterBatchFollows(file, at, point.batch + 1)) {
    return {
      ...found,
      tail: { type: 'corrupt', offset: at, index, reason: `${reason}, and valid records follow` },
    };
  }
  if (isAllThere(file, written_end, sealed_end, at, point.batch + 1)) {
    return {
      ...found,
      tail: { type: 'corrupt', offset: at, index, reason: `${reason}, and no part is missing` },
    };
  }
  return { ...found, tail: { type: 'torn', offset: at, bytes: written_end - sealed_end } };
}

/** Returns the offset at which the preallocated zeros at the end of a segment begin. */
function endOfWritten(file: Buffer): number {
  let end = file.length;
  while (end > records_offset && file[end - 1] === 0) end--;
  return end;
}

/**
 * Returns whether the last batch reached the disk completely, although the record at `bad` is invalid. The
 * batch has the number `batch` and begins at `start`. It is incomplete if its end is missing, or if a sector
 * is blank that was not blank when written.
 */
function isAllThere(file: Buffer, written_end: number, start: number, bad: number, batch: number): boolean {
  // If the end of the seal is the damaged part, it may now be zeros and look like preallocated space. So both
  // possible ends are tried.
  const ends = [written_end, Math.max(written_end, bad + seal_record_bytes)];
  return ends.some((end) => isWholeUpTo(file.subarray(0, end), start, bad, batch));
}

function isWholeUpTo(file: Buffer, start: number, bad: number, batch: number): boolean {
  const seal_at = file.length - seal_record_bytes;
  if (seal_at < bad) return false;
  const seal = readRecord(file, seal_at);
  if (seal?.kind === 'seal' && seal.batch === batch) {
    return blankSectors(file.subarray(start), start) <= ~Buffer.from(seal.data).readUInt32LE(16) >>> 0;
  }
  // Blank sectors before the bad record are real data, because their records passed their checksums.
  const from = Math.max(start, sectorStart(bad));
  if (blankSectors(file.subarray(from), from) > 0) return false;
  // Check whether the bad record is the seal itself, rather than an entry that was cut off at exactly a
  // seal's length.
  const is_seal = (file.readUInt32LE(bad + 12) & 0xff) === kind_codes.seal;
  return bad === seal_at && (is_seal || file.readUInt32LE(bad + 8) === seal_bytes);
}

/** Counts the sectors in which `bytes` has only zeros. `offset` is the position of `bytes` in the file. */
function blankSectors(bytes: Uint8Array, offset: number): number {
  let blank = 0;
  for (let from = 0; from < bytes.length;) {
    const to = Math.min(sectorStart(offset + from) + sector_bytes - offset, bytes.length);
    while (from < to && bytes[from] === 0) from += 1;
    if (from === to) blank += 1;
    from = to;
  }
  return blank;
}

function sectorStart(offset: number): number {
  return offset - (offset % sector_bytes);
}

/**
 * Returns the newest term and vote that can be read from a segment, even if the rest is damaged. Returns null
 * if neither slot is intact, because a seal alone may be out of date.
 */
export function readHardState(content: Uint8Array): HardState | null {
  const file = Buffer.from(content.buffer, content.byteOffset, content.byteLength);
  const slots = [decodeSlot(file, 0), decodeSlot(file, 1)].filter((slot) => slot !== null);
  if (slots.length === 0) return null;
  const newest = slots.reduce((a, b) => (b.sequence > a.sequence ? b : a));
  let { batch, hard_state } = newest;
  for (const record of recordsAfter(file, records_offset)) {
    if (record.kind !== 'seal' || record.batch <= batch || record.data.length !== seal_bytes) continue;
    batch = record.batch;
    hard_state = sealedState(record);
  }
  return hard_state;
}

function sealedState(record: RawRecord): HardState {
  const seal = Buffer.from(record.data);
  return { term: record.term, vote: readNumber(seal, 0), commit: readNumber(seal, 8) };
}

/**
 * Returns whether a record of a later batch follows. That proves that the batch that looks torn had been
 * synced.
 */
function laterBatchFollows(file: Buffer, from: number, torn_batch: number): boolean {
  return recordsAfter(file, from).some((record) => record.batch > torn_batch);
}

/** All records from `from` on that pass their checksum, wherever they are. */
function recordsAfter(file: Buffer, from: number): readonly RawRecord[] {
  const magic = Buffer.alloc(4);
  magic.writeUInt32LE(record_magic, 0);
  const records: RawRecord[] = [];
  for (let at = file.indexOf(magic, from); at >= 0; at = file.indexOf(magic, at + 1)) {
    const record = readRecord(file, at);
    if (record !== null) records.push(record);
  }
  return records;
}

function readRecord(file: Buffer, at: number): RawRecord | null {
  if (at + header_bytes > file.length || file.readUInt32LE(at) !== record_magic) return null;
  const length = file.readUInt32LE(at + 8);
  if (length > max_record_bytes || at + header_bytes + length > file.length) return null;
  const bytes = file.subarray(at, at + header_bytes + length);
  if (bytes.readUInt32LE(4) !== crc32(bytes.subarray(8))) return null;
  const code = bytes.readUInt32LE(12);
  const kind = kinds.get(code & 0xff);
  if (kind === undefined || code >>> 8 !== format_version) return null;
  return {
    kind,
    batch: readNumber(bytes, 16),
    index: readNumber(bytes, 24),
    term: readNumber(bytes, 32),
    previous: bytes.subarray(40, 40 + chain_bytes),
    data: new Uint8Array(bytes.subarray(header_bytes)),
    bytes,
  };
}

function writeNumber(view: DataView, at: number, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0)
    throw new RangeError(`log store: ${value} is no non-negative integer`);
  // Write two 32-bit halves. A BigInt would cost several times as much, for each number of each record.
  view.setUint32(at, value % half, true);
  view.setUint32(at + 4, Math.floor(value / half), true);
}

function readNumber(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at + 4) * half + bytes.readUInt32LE(at);
}
