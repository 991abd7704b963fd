/**
 * The server's part of NBD's fixed newstyle handshake. The disk gate (the replication process) on a guest's
 * host performs it with the guest's QEMU itself, and never forwards it to the node with the secondary
 * replica. It supports the options EXPORT_NAME, INFO, GO and ABORT. It refuses all others (structured
 * replies, extended headers, TLS, meta contexts), so that only simple replies are used. This file does no
 * I/O.
 */
import {
  fixed_newstyle_flag,
  flushes_suffix,
  greeting_bytes,
  greeting_magic,
  hex,
  info,
  max_option_bytes,
  max_options,
  max_payload_bytes,
  NbdFault,
  no_zeroes_flag,
  option,
  option_header_bytes,
  option_magic,
  option_reply,
  option_reply_header_bytes,
  option_reply_magic,
  transmission_flags,
} from './nbd-wire.ts';

export interface ServedExport {
  readonly name: string;
  readonly size_bytes: number;
}

export interface ServerStep {
  readonly send: Buffer;
  /**
   * It is `go` if requests follow, `abort` if the client has ended the handshake cleanly, and null while the
   * handshake continues.
   */
  readonly end: 'go' | 'abort' | null;
}

const client_flags_bytes = 4;
const zeroes_bytes = 124;
const preferred_block_bytes = 4096;

export class ServerHandshake {
  readonly #served: ServedExport;
  #buffered: Buffer = Buffer.alloc(0);
  #client_flags: number | null = null;
  #options = 0;
  #forwards_flushes = false;

  constructor(served: ServedExport) {
    this.#served = served;
  }

  /** Whether the client has declared that it sends the guest's flushes to the gate. */
  get forwards_flushes(): boolean {
    return this.#forwards_flushes;
  }

  /** Returns the greeting with which the server opens the handshake. */
  static greeting(): Buffer {
    const greeting = Buffer.alloc(greeting_bytes);
    greeting.writeBigUInt64BE(greeting_magic, 0);
    greeting.writeBigUInt64BE(option_magic, 8);
    greeting.writeUInt16BE(fixed_newstyle_flag | no_zeroes_flag, 16);
    return greeting;
  }

  /** @throws {@link NbdFault} if the client violates the protocol, or asks for another export */
  push(chunk: Buffer): ServerStep {
    this.#buffered = Buffer.concat([this.#buffered, chunk]);
    const send: Buffer[] = [];
    let end: ServerStep['end'] = null;
    while (end === null) {
      const taken = this.#client_flags === null ? this.#takeFlags() : this.#takeOption();
      if (taken === null) return { send: Buffer.concat(send), end };
      send.push(...taken.send);
      end = taken.end;
    }
    if (this.#buffered.length > 0)
      throw new NbdFault(`${this.#buffered.length} bytes before the handshake was answered`);
    return { send: Buffer.concat(send), end };
  }

  #takeFlags(): { readonly send: readonly Buffer[]; readonly end: null } | null {
    if (this.#buffered.length < client_flags_bytes) return null;
    const flags = this.#buffered.readUInt32BE(0);
    if ((flags & ~no_zeroes_flag) !== fixed_newstyle_flag)
      throw new NbdFault(
        `client flags are ${hex(flags)}, expected ${fixed_newstyle_flag} or ${fixed_newstyle_flag | no_zeroes_flag}`,
      );
    this.#client_flags = flags;
    this.#buffered = this.#buffered.subarray(client_flags_bytes);
    return { send: [], end: null };
  }

  #takeOption(): { readonly send: readonly Buffer[]; readonly end: ServerStep['end'] } | null {
    const bytes = this.#buffered;
    if (bytes.length < option_header_bytes) return null;
    const magic = bytes.readBigUInt64BE(0);
    if (magic !== option_magic)
      throw new NbdFault(`option magic is ${hex(magic)}, expected ${hex(option_magic)}`);
    const asked = bytes.readUInt32BE(8);
    const length = bytes.readUInt32BE(12);
    if (length > max_option_bytes)
      throw new NbdFault(`option ${asked} has ${length} bytes, expected at most ${max_option_bytes}`);
    if (bytes.length < option_header_bytes + length) return null;
    this.#options += 1;
    if (this.#options > max_options) throw new NbdFault(`more than ${max_options} options`);
    const data = bytes.subarray(option_header_bytes, option_header_bytes + length);
    this.#buffered = bytes.subarray(option_header_bytes + length);
    switch (asked) {
      case option.export_name:
        this.#checkName(data);
        return { send: [this.#oldAnswer()], end: 'go' };
      case option.abort:
        return { send: [optionReply(asked, option_reply.ack)], end: 'abort' };
      case option.info:
      case option.go:
        this.#checkName(askedName(data));
        return { send: this.#infoAnswer(asked), end: asked === option.go ? 'go' : null };
      default:
        return { send: [optionReply(asked, option_reply.unsupported)], end: null };
    }
  }

  #checkName(name: Buffer): void {
    this.#forwards_flushes = name.equals(Buffer.from(this.#served.name + flushes_suffix));
    if (!this.#forwards_flushes && !name.equals(Buffer.from(this.#served.name)))
      throw new NbdFault(
        `export is ${JSON.stringify(name.toString('utf8', 0, 80))}, expected "${this.#served.name}"`,
      );
  }

  #oldAnswer(): Buffer {
    const zeroes = ((this.#client_flags ?? 0) & no_zeroes_flag) === 0 ? zeroes_bytes : 0;
    const answer = Buffer.alloc(10 + zeroes);
    answer.writeBigUInt64BE(BigInt(this.#served.size_bytes), 0);
    answer.writeUInt16BE(transmission_flags, 8);
    return answer;
  }

  #infoAnswer(asked: number): readonly Buffer[] {
    const size = Buffer.alloc(12);
    size.writeUInt16BE(info.export, 0);
    size.writeBigUInt64BE(BigInt(this.#served.size_bytes), 2);
    size.writeUInt16BE(transmission_flags, 10);
    const blocks = Buffer.alloc(14);
    blocks.writeUInt16BE(info.block_size, 0);
    blocks.writeUInt32BE(1, 2);
    blocks.writeUInt32BE(preferred_block_bytes, 6);
    blocks.writeUInt32BE(max_payload_bytes, 10);
    return [
      optionReply(asked, option_reply.info, size),
      optionReply(asked, option_reply.info, blocks),
      optionReply(asked, option_reply.ack),
    ];
  }
}

/** The name in the data of INFO or GO: u32 length, name, u16 count, that many u16. */
function askedName(data: Buffer): Buffer {
  const name_bytes = data.length >= 6 ? data.readUInt32BE(0) : 0;
  const count_at = 4 + name_bytes;
  if (data.length < count_at + 2 || data.length !== count_at + 2 + 2 * data.readUInt16BE(count_at))
    throw new NbdFault(`an info request of ${data.length} bytes whose lengths do not add up`);
  return data.subarray(4, count_at);
}

function optionReply(asked: number, type: number, data: Buffer = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(option_reply_header_bytes);
  header.writeBigUInt64BE(option_reply_magic, 0);
  header.writeUInt32BE(asked, 8);
  header.writeUInt32BE(type, 12);
  header.writeUInt32BE(data.length, 16);
  return Buffer.concat([header, data]);
}
