/**
 * Counts the unanswered requests on an NBD connection between two QEMUs, from the handshake on. It only reads
 * headers, and tells them apart by their first four bytes. It relies on structured replies, which QEMU always
 * negotiates, because a simple reply does not say how much data follows it.
 */
import {
  command,
  hex,
  NbdFault,
  option_reply,
  request_magic,
  simple_reply_magic,
} from '../../../mirror/gate/nbd-wire.ts';

interface Kind {
  readonly header_bytes: number;
  /** Returns the length of the data after the header, and whether the message begins or ends a request. */
  read(header: Buffer): readonly [data_bytes: number, counts: boolean];
}

type Kinds = Readonly<Record<number, Kind>>;

/** QEMU expects this answer if zeros cannot be written quickly. */
const not_supported = 95;
const magic_bytes = 4;
/** This covers the longest header and an error number. */
const kept_bytes = 36;
const kind = (header_bytes: number, read: Kind['read']): Kind => ({ header_bytes, read });
const isWrite = (header: Buffer): boolean => header.readUInt16BE(6) === command.write;
const isLastChunk = (header: Buffer): boolean => (header.readUInt16BE(4) & 1) === 1;
const isLastOptionReply = (type: number): boolean => type === option_reply.ack || type < 0;
const longLength = (header: Buffer): number => Number(header.readBigUInt64BE(24));

const magic = {
  greeting: 0x4e42444d,
  client_flags: 3,
  option: 0x49484156,
  option_reply: 0x0003e889,
  chunk: 0x668e33ef,
  // QEMU has these two since version 8.2.
  extended_request: 0x21e41c71,
  extended_chunk: 0x6e8a278c,
} as const;

const from_client: Kinds = {
  [magic.client_flags]: kind(4, () => [0, false]),
  [magic.option]: kind(16, (header) => [header.readUInt32BE(12), true]),
  [request_magic]: kind(28, (header) => [isWrite(header) ? header.readUInt32BE(24) : 0, true]),
  [magic.extended_request]: kind(32, (header) => [isWrite(header) ? longLength(header) : 0, true]),
};

const from_server: Kinds = {
  [magic.greeting]: kind(18, () => [0, true]),
  [magic.option_reply]: kind(20, (header) => [
    header.readUInt32BE(16),
    isLastOptionReply(header.readInt32BE(12)),
  ]),
  [simple_reply_magic]: kind(16, () => [0, true]),
  [magic.chunk]: kind(20, (header) => [header.readUInt32BE(16), isLastChunk(header)]),
  [magic.extended_chunk]: kind(32, (header) => [longLength(header), isLastChunk(header)]),
};

/** Returns the error number of a reply, or 0. That of a structured reply is at the start of its data. */
function errorOf(start: Buffer): number {
  const type = start.readUInt32BE(0);
  if (type === simple_reply_magic) return start.readUInt32BE(4);
  const is_error = (type === magic.chunk || type === magic.extended_chunk) && start.readInt16BE(6) < 0;
  return is_error ? start.readUInt32BE(from_server[type]!.header_bytes) : 0;
}

/** @param onCounted Gets the first bytes of a message that counts, when all of it has passed. */
function scanner(kinds: Kinds, onCounted: (start: Buffer) => void): (chunk: Buffer) => void {
  const header = Buffer.alloc(kept_bytes);
  let [filled, wanted, data_left, counts] = [0, magic_bytes, 0, false];
  return (chunk) => {
    for (let at = 0; at < chunk.length;) {
      if (data_left > 0) {
        const skipped = Math.min(data_left, chunk.length - at);
        filled += chunk.copy(header, filled, at, at + skipped);
        at += skipped;
        data_left -= skipped;
      } else {
        header[filled++] = chunk[at++]!;
        if (filled < wanted) continue;
        const found = kinds[header.readUInt32BE(0)];
        if (found === undefined) throw new NbdFault(`unknown NBD message ${hex(header.readUInt32BE(0))}`);
        wanted = found.header_bytes;
        if (filled < wanted) continue;
        [data_left, counts] = found.read(header);
      }
      if (data_left > 0) continue;
      [filled, wanted] = [0, magic_bytes];
      if (counts) onCounted(header);
    }
  };
}

/** Both functions take the next bytes of their direction, and throw an NbdFault for an unknown message. */
export class PendingCount {
  /** A new client waits for the greeting. */
  pending = 1;
  /** The number of the first error that the server has answered with, or 0. */
  error = 0;
  readonly fromClient = scanner(from_client, () => this.pending++);
  readonly fromServer = scanner(from_server, (start) => {
    this.pending--;
    const error = errorOf(start);
    if (error !== not_supported) this.error ||= error;
  });
}
