/** The part of the NBD protocol that is needed to read and write an export of a local qemu-nbd or QEMU. */

import type { Socket } from 'node:net';
import { getSystemErrorMessage } from 'node:util';
import { createTurns } from '../../process/turns.ts';
import { DriverError } from '../../types.ts';

export interface NbdClient {
  readonly size_bytes: number;
  read(length: number, offset: number): Promise<Buffer>;
  /** The data is durable when this resolves. */
  write(bytes: Uint8Array, offset: number): Promise<void>;
}

const request_magic = 0x2560_9513;
const fixed_newstyle_without_zeroes = 3;
const option_export_name = 1;
const commands = { read: 0, write: 1 } as const;
const force_unit_access = 1;
/** QEMU refuses requests of more than 32 MiB. */
const request_bytes = 16 << 20;
const no_space = 28;

/** The returned function resolves to the next bytes of the socket. Only one call may wait at a time. */
function readerOf(socket: Socket): (length: number) => Promise<Buffer> {
  const chunks: AsyncIterator<Buffer> = socket[Symbol.asyncIterator]();
  let rest: Buffer = Buffer.alloc(0);
  return async (length) => {
    const bytes = Buffer.allocUnsafeSlow(length);
    for (let filled = 0; filled < length; ) {
      if (rest.length === 0) {
        const next = await chunks.next();
        if (next.done) throw new DriverError('failed', 'qemu-nbd closed the connection');
        rest = next.value;
      }
      const copied = rest.copy(bytes, filled);
      rest = rest.subarray(copied);
      filled += copied;
    }
    return bytes;
  };
}

/** It has no time limits. To end a call that hangs, destroy the socket. */
export async function nbdClient(socket: Socket, export_name = ''): Promise<NbdClient> {
  const receive = readerOf(socket);
  const turns = createTurns();
  await receive(18);
  const hello = Buffer.alloc(20);
  hello.writeUInt32BE(fixed_newstyle_without_zeroes, 0);
  hello.write('IHAVEOPT', 4);
  hello.writeUInt32BE(option_export_name, 12);
  hello.writeUInt32BE(Buffer.byteLength(export_name), 16);
  socket.write(Buffer.concat([hello, Buffer.from(export_name)]));
  const size_bytes = Number((await receive(10)).readBigUInt64BE(0));

  const request = (offset: number, length: number, data?: Uint8Array): Promise<Buffer> =>
    turns.take('', async () => {
      const header = Buffer.alloc(28);
      header.writeUInt32BE(request_magic, 0);
      header.writeUInt16BE(data ? force_unit_access : 0, 4);
      header.writeUInt16BE(data ? commands.write : commands.read, 6);
      header.writeBigUInt64BE(BigInt(offset), 16);
      header.writeUInt32BE(length, 24);
      socket.write(header);
      if (data) socket.write(data);
      const errno = (await receive(16)).readUInt32BE(4);
      if (errno === 0) return receive(data ? 0 : length);
      throw new DriverError(
        errno === no_space ? 'no-space' : 'failed',
        `cannot ${data ? 'write' : 'read'} ${length} bytes at offset ${offset}: ${getSystemErrorMessage(-errno)}`,
      );
    });

  return {
    size_bytes,
    async read(length, offset) {
      const parts: Buffer[] = [];
      for (let at = 0; at < length; at += request_bytes)
        parts.push(await request(offset + at, Math.min(request_bytes, length - at)));
      return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
    },
    async write(bytes, offset) {
      for (let at = 0; at < bytes.length; at += request_bytes) {
        const part = bytes.subarray(at, at + request_bytes);
        await request(offset + at, part.length, part);
      }
    },
  };
}
