/**
 * The part of the NBD protocol (proto.md of the NetworkBlockDevice project) that is understood by the disk
 * gate, the process that replicates the writes of mirrored disks. It comprises the fixed newstyle handshake,
 * six commands and simple replies. All integers are big-endian. Nothing else is ever negotiated, so any other
 * message is a protocol violation.
 */
import { isDiskFull } from '../../../errors/disk-full.ts';

/** The other side has violated the protocol, so the connection must be closed. */
export class NbdFault extends Error {
  override readonly name = 'NbdFault';
}

export const greeting_magic = 0x4e42444d41474943n;
export const option_magic = 0x49484156454f5054n;
export const option_reply_magic = 0x0003e889045565a9n;
export const request_magic = 0x25609513;
export const simple_reply_magic = 0x67446698;

export const greeting_bytes = 18;
export const option_header_bytes = 16;
export const option_reply_header_bytes = 20;
export const request_header_bytes = 28;
export const reply_header_bytes = 16;

export const fixed_newstyle_flag = 1;
export const no_zeroes_flag = 2;

export const option = { export_name: 1, abort: 2, info: 6, go: 7 } as const;
export const option_reply = { ack: 1, info: 3, unsupported: 0x80000001 } as const;
export const info = { export: 0, block_size: 3 } as const;
export const command = { read: 0, write: 1, disconnect: 2, flush: 3, trim: 4, write_zeroes: 6 } as const;

/**
 * The gate always announces these features to QEMU, so the secondary's export must offer them: has_flags,
 * send_flush, send_fua, send_trim and send_write_zeroes. It omits fast_zero, for which an error is a normal
 * answer, and every feature that needs other kinds of replies.
 */
export const transmission_flags = 1 | 4 | 8 | 32 | 64;
export const read_only_flag = 2;

/** The largest read or write. QEMU's client and server have the same limit. */
export const max_payload_bytes = 32 << 20;
/**
 * The limits on the size of one option or its answer, and on the number of options in a handshake. QEMU sends
 * three options of a few dozen bytes.
 */
export const max_option_bytes = 8192;
export const max_options = 32;

export const fua_flag = 1;
/** Zeros with this flag must stay allocated. */
export const no_hole_flag = 2;

/**
 * With this suffix on the export's name, QEMU declares that it sends the guest's flushes to the gate. On the
 * socket for flushes, it marks the connection that announces them.
 */
export const flushes_suffix = '+flushes';

export function requestHeader(
  type: number,
  flags: number,
  handle: bigint,
  offset: number,
  length: number,
): Buffer {
  const header = Buffer.allocUnsafe(request_header_bytes);
  header.writeUInt32BE(request_magic, 0);
  header.writeUInt16BE(flags, 4);
  header.writeUInt16BE(type, 6);
  header.writeBigUInt64BE(handle, 8);
  header.writeBigUInt64BE(BigInt(offset), 16);
  header.writeUInt32BE(length, 24);
  return header;
}

const eio = 5;
const enospc = 28;
/** NBD's error numbers, assigned as QEMU's server assigns them. */
const error_numbers: Readonly<Record<string, number>> = {
  EPERM: 1,
  EROFS: 1,
  EFBIG: enospc,
};

/** The reply to a write that ended with `error`, or succeeded. */
export function writeReply(handle: bigint, error: { readonly code?: string | undefined } | null): Buffer {
  const reply = Buffer.allocUnsafe(reply_header_bytes);
  reply.writeUInt32BE(simple_reply_magic, 0);
  if (error === null) reply.writeUInt32BE(0, 4);
  else reply.writeUInt32BE(isDiskFull(error) ? enospc : (error_numbers[error.code ?? ''] ?? eio), 4);
  reply.writeBigUInt64BE(handle, 8);
  return reply;
}

/** Returns a reply with the error EIO for the request whose header is at the offset `at`. */
export function errorReply(request: Buffer, at: number): Buffer {
  return writeReply(request.readBigUInt64BE(at + 8), { code: 'EIO' });
}

/**
 * Returns how many bytes of data follow the request whose header is at the offset `at`, or a fault if the
 * request is invalid.
 */
export function requestPayload(bytes: Buffer, at: number): number | NbdFault {
  const magic = bytes.readUInt32BE(at);
  if (magic !== request_magic)
    return new NbdFault(`request magic is ${hex(magic)}, expected ${hex(request_magic)}`);
  const type = bytes.readUInt16BE(at + 6);
  const length = bytes.readUInt32BE(at + 24);
  switch (type) {
    case command.read:
    case command.write:
      if (length > max_payload_bytes)
        return new NbdFault(`request for ${length} bytes, expected at most ${max_payload_bytes}`);
      return type === command.write ? length : 0;
    case command.disconnect:
    case command.flush:
    case command.trim:
    case command.write_zeroes:
      return 0;
    default:
      return new NbdFault(`command is ${type}, expected one of ${Object.values(command).join(', ')}`);
  }
}

export const hex = (value: number | bigint): string => `0x${value.toString(16)}`;
