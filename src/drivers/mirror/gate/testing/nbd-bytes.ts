/** NBD messages for tests. */
import { command, request_header_bytes, request_magic, simple_reply_magic } from '../nbd-wire.ts';

export interface TestRequest {
  readonly type: keyof typeof command;
  readonly handle: bigint;
  readonly offset?: number;
  readonly length?: number;
  /** The data of a write. Its length is the default for `length`. */
  readonly data?: Buffer;
}

export function request({ type, handle, offset = 0, length, data }: TestRequest): Buffer {
  const header = Buffer.alloc(request_header_bytes);
  header.writeUInt32BE(request_magic, 0);
  header.writeUInt16BE(command[type], 6);
  header.writeBigUInt64BE(handle, 8);
  header.writeBigUInt64BE(BigInt(offset), 16);
  header.writeUInt32BE(length ?? data?.length ?? 0, 24);
  return Buffer.concat([header, data ?? Buffer.alloc(0)]);
}

export function reply(handle: bigint, error = 0, data: Buffer = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(16);
  header.writeUInt32BE(simple_reply_magic, 0);
  header.writeUInt32BE(error, 4);
  header.writeBigUInt64BE(handle, 8);
  return Buffer.concat([header, data]);
}

/** The bytes in pieces of at most `step`. */
export function chunks(bytes: Buffer, step: number): readonly Buffer[] {
  const list: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += step) list.push(Buffer.from(bytes.subarray(at, at + step)));
  return list;
}

/** The bytes in two pieces, for every place where they can be cut. */
export function everySplit(bytes: Buffer): readonly (readonly Buffer[])[] {
  return Array.from({ length: bytes.length + 1 }, (_, at) => [bytes.subarray(0, at), bytes.subarray(at)]);
}
