/**
 * Makes UEFI boot entries that work at any address of the disk. An entry has attributes, the length of its
 * device path, a description, that path, and arguments for the loader. This module does no I/O.
 */
import { globalVariables, wideText, withGlobalVariables } from './variable-store.ts';

const path_length_at = 4;
const description_at = 6;
const entry_active = 1;
/** Each node of a device path begins with its type and subtype, and then its length. */
const node_type = { partition: 0x0104, file: 0x0404, end: 0xff7f };
const node_header_bytes = 4;
/** This is above the numbers of the entries that the firmware's templates have. */
const first_loader_number = 0x80;

function words(...values: readonly number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value & 0xff, value >> 8]));
}

/** The firmware searches all file systems for a path that names no device. */
function loaderEntry(loader: string): Buffer {
  const file = wideText(loader.replaceAll('/', '\\'));
  const path = Buffer.concat([
    words(node_type.file, node_header_bytes + file.length),
    file,
    words(node_type.end, node_header_bytes),
  ]);
  return Buffer.concat([words(entry_active, 0, path.length), wideText(loader), path]);
}

/** Puts an entry for each of these files at the start of the boot order of a new store. */
export function withLoaders(template: Buffer, loaders: readonly string[]): Buffer {
  if (loaders.length === 0) return template;
  const numbers = loaders.map((_loader, at) => first_loader_number + at);
  const nameOf = (at: number): string => `Boot${numbers[at]!.toString(16).toUpperCase().padStart(4, '0')}`;
  const changes = new Map(loaders.map((loader, at) => [nameOf(at), loaderEntry(loader)]));
  const others = globalVariables(template).get('BootOrder') ?? words();
  return withGlobalVariables(template, changes.set('BootOrder', Buffer.concat([words(...numbers), others])));
}

/** Returns null unless the entry names a partition behind the address of a controller. */
function withoutController(entry: Buffer): Buffer | null {
  const description_chars = entry.toString('utf16le', description_at).indexOf('\0') + 1;
  if (description_chars === 0) return null;
  const path_at = description_at + 2 * description_chars;
  const path = entry.subarray(path_at, path_at + entry.readUInt16LE(path_length_at));
  for (let at = 0; at + node_header_bytes <= path.length;) {
    const [type, length] = [path.readUInt16LE(at), path.readUInt16LE(at + 2)];
    if (type === node_type.end || length < node_header_bytes) return null;
    if (type === node_type.partition && at > 0) {
      const shorter = Buffer.concat([entry.subarray(0, path_at), entry.subarray(path_at + at)]);
      shorter.writeUInt16LE(path.length - at, path_length_at);
      return shorter;
    }
    at += length;
  }
  return null;
}

/** Lets each entry find its partition by the signature alone. OVMF deletes one whose controller has moved. */
export function withPortableEntries(store: Buffer): Buffer {
  const changes = [...globalVariables(store)].flatMap(([name, entry]) => {
    const shorter = /^Boot[0-9A-F]{4}$/.test(name) ? withoutController(entry) : null;
    return shorter === null ? [] : [[name, shorter] as const];
  });
  return withGlobalVariables(store, new Map(changes));
}
