/**
 * The client's part of NBD's fixed newstyle handshake. The disk gate (the replication process) of the host
 * with a disk's secondary replica performs it with that replica's local NBD export. It sends only the option
 * GO and negotiates nothing, so that the server can send only simple replies. This file does no I/O.
 */
import {
  fixed_newstyle_flag,
  greeting_bytes,
  greeting_magic,
  hex,
  info,
  max_option_bytes,
  max_options,
  NbdFault,
  no_zeroes_flag,
  option,
  option_header_bytes,
  option_magic,
  option_reply,
  option_reply_header_bytes,
  option_reply_magic,
  read_only_flag,
  transmission_flags,
} from './nbd-wire.ts';

export interface ClientStep {
  readonly send: Buffer;
  /**
   * It is the export's size once the handshake is complete and requests may be sent. Before that it is null.
   */
  readonly size_bytes: number | null;
}

const needed_flags = fixed_newstyle_flag | no_zeroes_flag;
const nothing = Buffer.alloc(0);

export class ClientHandshake {
  readonly #name: string;
  #buffered: Buffer = nothing;
  #greeted = false;
  #replies = 0;
  #size_bytes: number | null = null;

  constructor(name: string) {
    this.#name = name;
  }

  /**
   * @throws {@link NbdFault} if the export is missing, is read-only, lacks a needed command, or violates the
   * protocol
   */
  push(chunk: Buffer): ClientStep {
    this.#buffered = Buffer.concat([this.#buffered, chunk]);
    if (!this.#greeted) return { send: this.#takeGreeting() ?? nothing, size_bytes: null };
    for (;;) {
      const done = this.#takeReply();
      if (done === null) return { send: nothing, size_bytes: null };
      if (!done) continue;
      if (this.#size_bytes === null) throw new NbdFault('the export was acknowledged without its size');
      if (this.#buffered.length > 0) throw new NbdFault('the export sent data before any request');
      return { send: nothing, size_bytes: this.#size_bytes };
    }
  }

  #takeGreeting(): Buffer | null {
    const bytes = this.#buffered;
    if (bytes.length < greeting_bytes) return null;
    if (bytes.readBigUInt64BE(0) !== greeting_magic || bytes.readBigUInt64BE(8) !== option_magic)
      throw new NbdFault(`greeting is ${bytes.toString('hex', 0, 16)}, expected NBDMAGIC IHAVEOPT`);
    const flags = bytes.readUInt16BE(16);
    if ((flags & needed_flags) !== needed_flags)
      throw new NbdFault(`server flags are ${hex(flags)}, expected ${hex(needed_flags)} among them`);
    if (bytes.length > greeting_bytes) throw new NbdFault('the server sent data before any request');
    this.#buffered = nothing;
    this.#greeted = true;
    const name = Buffer.from(this.#name);
    const data = Buffer.alloc(4 + name.length + 2);
    data.writeUInt32BE(name.length, 0);
    name.copy(data, 4);
    const header = Buffer.alloc(4 + option_header_bytes);
    header.writeUInt32BE(needed_flags, 0);
    header.writeBigUInt64BE(option_magic, 4);
    header.writeUInt32BE(option.go, 12);
    header.writeUInt32BE(data.length, 16);
    return Buffer.concat([header, data]);
  }

  /**
   * Returns true for the final acknowledgment, false for a reply that others follow, and null if the reply is
   * still incomplete.
   */
  #takeReply(): boolean | null {
    const bytes = this.#buffered;
    if (bytes.length < option_reply_header_bytes) return null;
    const magic = bytes.readBigUInt64BE(0);
    const asked = bytes.readUInt32BE(8);
    const type = bytes.readUInt32BE(12);
    const length = bytes.readUInt32BE(16);
    if (magic !== option_reply_magic || asked !== option.go)
      throw new NbdFault(`reply ${hex(magic)} to option ${asked}, expected one to option ${option.go}`);
    if (length > max_option_bytes)
      throw new NbdFault(`an option reply of ${length} bytes, expected at most ${max_option_bytes}`);
    if (bytes.length < option_reply_header_bytes + length) return null;
    this.#replies += 1;
    if (this.#replies > max_options) throw new NbdFault(`more than ${max_options} option replies`);
    const data = bytes.subarray(option_reply_header_bytes, option_reply_header_bytes + length);
    this.#buffered = bytes.subarray(option_reply_header_bytes + length);
    if (type === option_reply.ack) return true;
    if (type !== option_reply.info)
      throw new NbdFault(
        `export "${this.#name}" was refused (${hex(type)}): ${data.toString('utf8', 0, 200)}`,
      );
    if (data.length >= 2 && data.readUInt16BE(0) === info.export) this.#takeExport(data);
    return false;
  }

  #takeExport(data: Buffer): void {
    if (data.length !== 12) throw new NbdFault(`export information of ${data.length} bytes, expected 12`);
    const flags = data.readUInt16BE(10);
    if ((flags & read_only_flag) !== 0) throw new NbdFault(`export "${this.#name}" is read-only`);
    if ((flags & transmission_flags) !== transmission_flags)
      throw new NbdFault(
        `export "${this.#name}" has flags ${hex(flags)}, expected ${hex(transmission_flags)} among them`,
      );
    this.#size_bytes = Number(data.readBigUInt64BE(2));
  }
}
