/**
 * Reads the format of the Secure Boot variables `KEK` and `db`: a sequence of lists, each with a header and
 * entries of one type and size. A guest may have written them, so a certificate is only hashed and never
 * parsed. This module does no I/O.
 */
import { createHash } from 'node:crypto';

const x509_guid = Buffer.from('a159c0a5e494a74a87b5ab155c2bf072', 'hex');
const list_at = { size: 16, extra_size: 20, entry_size: 24, extra: 28 };
/** Each entry begins with the GUID of its owner. */
const owner_bytes = 16;

export interface SignatureList {
  readonly bytes: Buffer;
  /** The SHA-256 of each certificate, in hexadecimal. It is empty for a list of another type. */
  readonly fingerprints: readonly string[];
}

/** Returns null if the sizes do not add up. */
export function signatureLists(data: Buffer): readonly SignatureList[] | null {
  const lists: SignatureList[] = [];
  for (let rest = data; rest.length > 0;) {
    if (rest.length < list_at.extra) return null;
    const [size, entry_size] = [rest.readUInt32LE(list_at.size), rest.readUInt32LE(list_at.entry_size)];
    const entries_at = list_at.extra + rest.readUInt32LE(list_at.extra_size);
    if (size > rest.length || size < entries_at) return null;
    if (entry_size <= owner_bytes || (size - entries_at) % entry_size !== 0) return null;
    const fingerprints: string[] = [];
    if (rest.subarray(0, x509_guid.length).equals(x509_guid))
      for (let at = entries_at; at < size; at += entry_size) {
        const certificate = rest.subarray(at + owner_bytes, at + entry_size);
        fingerprints.push(createHash('sha256').update(certificate).digest('hex'));
      }
    lists.push({ bytes: rest.subarray(0, size), fingerprints });
    rest = rest.subarray(size);
  }
  return lists;
}
