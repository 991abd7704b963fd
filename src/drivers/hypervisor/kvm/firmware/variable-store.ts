/**
 * Reads and writes the format in which OVMF stores UEFI variables: the headers of a firmware volume and of
 * the store, and then one record for each write. This module does no I/O.
 */

/** The firmware expects its variables at a fixed address, so the flash device must have exactly this size. */
export const variable_store_bytes = 540_672;

const volume_guid = Buffer.from('8d2bf1ff96768b4ca9852747075b4f50', 'hex');
const authenticated_store_guid = Buffer.from('782cf3aa7b949a43a1802e144ec37792', 'hex');
const global_guid = Buffer.from('61dfe48bca93d211aa0d00e098032b8c', 'hex');
const store_at = { volume_guid: 16, length: 32, store_guid: 72, records: 100, end: 0x40000 };
const record_at = { state: 2, attributes: 4, name_size: 36, data_size: 40, vendor: 44, name: 60 };
const record_start = 0x55aa;
const state_current = 0x3f;
/** Non-volatile, and readable both by the firmware and by the operating system. */
const usual_attributes = 7;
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

/** Returns null if a record is incomplete, as after an interrupted write. Only the firmware repairs that. */
function recordsOf(store: Buffer): readonly Buffer[] | null {
  const records: Buffer[] = [];
  let rest = store.subarray(store_at.records, store_at.end);
  while (rest.length >= record_at.name && rest.readUInt16LE() === record_start) {
    const body_size = rest.readUInt32LE(record_at.name_size) + rest.readUInt32LE(record_at.data_size);
    const size = aligned(record_at.name + body_size);
    if (size > rest.length) return null;
    records.push(rest.subarray(0, size));
    rest = rest.subarray(size);
  }
  return rest.every((byte) => byte === erased) ? records : null;
}

function globalVariable(record: Buffer): readonly [name: string, data: Buffer] | null {
  if (record[record_at.state] !== state_current || !hasAt(record, record_at.vendor, global_guid)) return null;
  const data_at = record_at.name + record.readUInt32LE(record_at.name_size);
  const data = record.subarray(data_at, data_at + record.readUInt32LE(record_at.data_size));
  return [record.toString('utf16le', record_at.name, data_at - 2), data];
}

function newRecord([name, data]: readonly [string, Buffer]): Buffer {
  const header = Buffer.alloc(record_at.name);
  header.writeUInt16LE(record_start);
  header[record_at.state] = state_current;
  header.writeUInt32LE(usual_attributes, record_at.attributes);
  header.writeUInt32LE(wideText(name).length, record_at.name_size);
  header.writeUInt32LE(data.length, record_at.data_size);
  global_guid.copy(header, record_at.vendor);
  const record = Buffer.concat([header, wideText(name), data]);
  return Buffer.concat([record], aligned(record.length)).fill(erased, record.length);
}

/** Returns the variables that the UEFI standard defines, such as `BootOrder`. */
export function globalVariables(store: Buffer): ReadonlyMap<string, Buffer> {
  return new Map((recordsOf(store) ?? []).map(globalVariable).filter((each) => each !== null));
}

/** Returns the store with these variables set. A store that is full or needs a repair stays as it is. */
export function withGlobalVariables(store: Buffer, changes: ReadonlyMap<string, Buffer>): Buffer {
  const kept = recordsOf(store)?.filter((record) => !changes.has(globalVariable(record)?.[0] ?? ''));
  const records = kept && Buffer.concat([...kept, ...[...changes].map(newRecord)]);
  if (records === undefined || store_at.records + records.length > store_at.end) return store;
  const changed = Buffer.from(store).fill(erased, store_at.records, store_at.end);
  records.copy(changed, store_at.records);
  return changed;
}
