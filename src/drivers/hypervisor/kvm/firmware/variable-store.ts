/**
 * Reads and writes the format in which OVMF stores UEFI variables: the headers of a firmware volume and of
 * the store, and then one record for each write. This module does no I/O.
 */
import { DriverError } from '../../../types.ts';
import type { StoreWrite } from '../../secure-boot-types.ts';

/** The firmware expects its variables at a fixed address, so the flash device must have exactly this size. */
export const variable_store_bytes = 540_672;

const volume_guid = Buffer.from('8d2bf1ff96768b4ca9852747075b4f50', 'hex');
const authenticated_store_guid = Buffer.from('782cf3aa7b949a43a1802e144ec37792', 'hex');
export const global_guid = Buffer.from('61dfe48bca93d211aa0d00e098032b8c', 'hex');
const store_at = { volume_guid: 16, length: 32, store_guid: 72, records: 100, end: 0x40000 };
const record_at = { state: 2, attributes: 4, name_size: 36, data_size: 40, vendor: 44, name: 60 };
const record_start = 0x55aa;
const state_header_only = 0x7f;
const state_current = 0x3f;
/** The firmware uses a record in this state only if the variable has no current one. */
const state_being_replaced = 0x3e;
const state_deleted = 0x3c;
/** The firmware neither writes nor returns a larger variable. */
const max_record_bytes = 0x8400;
/** Non-volatile, and readable both by the firmware and by the operating system. */
const usual_attributes = 7;
/** The same, and the guest can change the variable only with a signed update. */
const signed_attributes = 0x27;
const erased = 0xff;

const aligned = (size: number): number => Math.ceil(size / 4) * 4;
const hasAt = (bytes: Buffer, at: number, part: Buffer): boolean =>
  bytes.subarray(at, at + part.length).equals(part);

/** Encodes text as UEFI does. */
export const wideText = (text: string): Buffer => Buffer.from(`${text}\0`, 'utf16le');

/** Whether the bytes begin with a store of OVMF's 4 MiB build. */
export const isVariableStore = (bytes: Buffer): boolean =>
  bytes.length >= variable_store_bytes &&
  hasAt(bytes, store_at.volume_guid, volume_guid) &&
  bytes.readUInt32LE(store_at.length) === variable_store_bytes &&
  hasAt(bytes, store_at.store_guid, authenticated_store_guid);

interface Found {
  readonly offset: number;
  readonly record: Buffer;
}

/** The firmware ignores the sizes in a header that it had not finished writing. */
const isUnfinished = (header: Buffer): boolean =>
  header[record_at.state] === erased ||
  [record_at.attributes, record_at.name_size, record_at.data_size].some(
    (at) => header.readInt32LE(at) === -1,
  );

/** Walks the records as the firmware does. `end` is where the next one belongs. */
function walk(store: Buffer): { readonly found: readonly Found[]; readonly end: number } {
  const found: Found[] = [];
  let offset = store_at.records;
  while (offset + record_at.name < store_at.end && store.readUInt16LE(offset) === record_start) {
    const rest = store.subarray(offset, store_at.end);
    const body_size = rest.readUInt32LE(record_at.name_size) + rest.readUInt32LE(record_at.data_size);
    const size = aligned(record_at.name + (isUnfinished(rest) ? 0 : body_size));
    if (size <= rest.length) found.push({ offset, record: rest.subarray(0, size) });
    offset += size;
  }
  return { found, end: offset };
}

/** Returns null if a record is incomplete, as after an interrupted write. Only the firmware repairs that. */
function recordsOf(store: Buffer): readonly Buffer[] | null {
  const { found, end } = walk(store);
  const records = found.map(({ record }) => record);
  const is_free = end <= store_at.end && store.subarray(end, store_at.end).every((byte) => byte === erased);
  return is_free && !records.some(isUnfinished) ? records : null;
}

function dataOf(record: Buffer): Buffer {
  const data_at = record_at.name + record.readUInt32LE(record_at.name_size);
  return record.subarray(data_at, data_at + record.readUInt32LE(record_at.data_size));
}

function globalVariable(record: Buffer): readonly [name: string, data: Buffer] | null {
  if (record[record_at.state] !== state_current || !hasAt(record, record_at.vendor, global_guid)) return null;
  const name_end = record_at.name + record.readUInt32LE(record_at.name_size);
  return [record.toString('utf16le', record_at.name, name_end - 2), dataOf(record)];
}

export interface VariableId {
  readonly name: string;
  /** The vendor's GUID, as it is stored. */
  readonly vendor: Buffer;
}

function newHeader(attributes: number): Buffer {
  const header = Buffer.alloc(record_at.name);
  header.writeUInt32LE(attributes, record_at.attributes);
  return header;
}

/** @param like A header or a record, from which the attributes and the time of the last update are taken. */
function newRecord({ name, vendor }: VariableId, data: Buffer, like: Buffer): Buffer {
  const record = Buffer.concat([like.subarray(0, record_at.name), wideText(name), data]);
  record.writeUInt16LE(record_start);
  record[record_at.state] = state_current;
  record.writeUInt32LE(wideText(name).length, record_at.name_size);
  record.writeUInt32LE(data.length, record_at.data_size);
  vendor.copy(record, record_at.vendor);
  return Buffer.concat([record], aligned(record.length)).fill(erased, record.length);
}

/** Returns the variables that the UEFI standard defines, such as `BootOrder`. */
export function globalVariables(store: Buffer): ReadonlyMap<string, Buffer> {
  return new Map((recordsOf(store) ?? []).map(globalVariable).filter((each) => each !== null));
}

/** Returns the store with these variables set. A store that is full or needs a repair stays as it is. */
export function withGlobalVariables(store: Buffer, changes: ReadonlyMap<string, Buffer>): Buffer {
  const kept = recordsOf(store)?.filter((record) => !changes.has(globalVariable(record)?.[0] ?? ''));
  const added = [...changes].map(([name, data]) =>
    newRecord({ name, vendor: global_guid }, data, newHeader(usual_attributes)),
  );
  const records = kept && Buffer.concat([...kept, ...added]);
  if (records === undefined || store_at.records + records.length > store_at.end) return store;
  const changed = Buffer.from(store).fill(erased, store_at.records, store_at.end);
  records.copy(changed, store_at.records);
  return changed;
}

/** Returns the valid records of a variable. The first is the one that the firmware uses. */
function versionsOf(store: Buffer, { name, vendor }: VariableId): readonly Found[] {
  const own = walk(store).found.filter(
    ({ record }) => hasAt(record, record_at.vendor, vendor) && hasAt(record, record_at.name, wideText(name)),
  );
  const inState = (state: number): Found[] => own.filter(({ record }) => record[record_at.state] === state);
  return [...inState(state_current), ...inState(state_being_replaced).reverse()];
}

/** Returns a variable as the firmware would, even after an interrupted write. Null if it does not exist. */
export function readVariable(store: Buffer, id: VariableId): Buffer | null {
  const [used] = versionsOf(store, id);
  return used === undefined ? null : dataOf(used.record);
}

/**
 * Returns the writes that replace a signed variable, or create it. Like the firmware, they append a record
 * and move nothing. If each is durable before the next begins, the variable has its old or its new data
 * wherever they are interrupted, even within a write.
 * @throws DriverError if the data does not fit.
 */
export function writesToReplace(store: Buffer, id: VariableId, data: Buffer): readonly StoreWrite[] {
  const [used, ...unused] = versionsOf(store, id);
  const record = newRecord(id, data, used?.record ?? newHeader(signed_attributes));
  const { end } = walk(store);
  if (record.length > max_record_bytes)
    throw new DriverError(
      'invalid',
      `the UEFI variable ${id.name} would have ${record.length} bytes, but the firmware allows ${max_record_bytes}`,
      'remove some of its entries in the guest',
    );
  if (end + record.length >= store_at.end)
    throw new DriverError(
      'invalid',
      'the store of UEFI variables is full',
      'start the instance once, so that its firmware frees the space of deleted variables',
    );
  const mark = (state: number, ...records: readonly Found[]): readonly StoreWrite[] =>
    records.map(({ offset }) => ({ offset: offset + record_at.state, bytes: Uint8Array.of(state) }));
  const part = (from: number, to?: number): StoreWrite => ({
    offset: end + from,
    bytes: record.subarray(from, to),
  });
  // Bytes in the free space must not look like a further record.
  const dirty_bytes = store.subarray(end, store_at.end).findLastIndex((byte) => byte !== erased) + 1;
  const old = used === undefined ? [] : [used];
  const added = { offset: end, record };
  // The record grows in the firmware's own steps, so that it always covers what has been written. Bytes
  // behind the last record would keep the guest from starting.
  return [
    ...mark(state_deleted, ...unused),
    ...mark(state_being_replaced, ...old),
    ...(dirty_bytes > 0 ? [{ offset: end, bytes: Buffer.alloc(dirty_bytes, erased) }] : []),
    part(0, record_at.state),
    part(record_at.state + 1, record_at.name),
    ...mark(state_header_only, added),
    part(record_at.name),
    ...mark(state_current, added),
    ...mark(state_deleted, ...old),
  ];
}

/** Returns a copy of the store with the writes applied. */
export function afterWrites(store: Buffer, writes: readonly StoreWrite[]): Buffer {
  const changed = Buffer.from(store);
  for (const { offset, bytes } of writes) changed.set(bytes, offset);
  return changed;
}
