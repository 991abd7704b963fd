/**
 * The wire format between a client and a replica of this benchmark. A frame consists of a length, a request
 * ID, a code and a body. Responses may arrive in any order. This module only encodes and decodes, and does no
 * I/O.
 */
import { Buffer } from 'node:buffer';

export const op_codes = { put: 1, get: 2, leads: 3 } as const;
/** The codes of responses. The body of a `failed` response is the reason. */
export const status_codes = { done: 0, failed: 1 } as const;

export interface Frame {
  readonly id: number;
  readonly code: number;
  readonly body: Buffer;
}

const head_bytes = 9;

export function encodeFrame(id: number, code: number, ...body: readonly Uint8Array[]): Buffer {
  const head = Buffer.allocUnsafe(head_bytes);
  const length = body.reduce((sum, part) => sum + part.length, 0);
  head.writeUInt32LE(length, 0);
  head.writeUInt32LE(id, 4);
  head.writeUInt8(code, 8);
  return Buffer.concat([head, ...body], head_bytes + length);
}

/** Splits a byte stream into complete frames. Their bodies are views of the pushed bytes, not copies. */
export class FrameSplitter {
  #rest: Buffer = Buffer.alloc(0);

  push(bytes: Buffer): readonly Frame[] {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
    const frames: Frame[] = [];
    let at = 0;
    while (all.length - at >= head_bytes) {
      const end = at + head_bytes + all.readUInt32LE(at);
      if (end > all.length) break;
      const body = all.subarray(at + head_bytes, end);
      frames.push({ id: all.readUInt32LE(at + 4), code: all.readUInt8(at + 8), body });
      at = end;
    }
    this.#rest = all.subarray(at);
    return frames;
  }
}

/**
 * Encodes a put as the key's length, the key and the value. The same bytes become the entry in the Raft log.
 */
export function encodePut(key: string, value: Uint8Array): Buffer {
  const name = Buffer.from(key, 'latin1');
  return Buffer.concat([Buffer.from([name.length]), name, value]);
}

export function decodePut(data: Uint8Array): { readonly key: string; readonly value: Uint8Array } {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const begin = 1 + bytes.readUInt8(0);
  return { key: bytes.toString('latin1', 1, begin), value: bytes.subarray(begin) };
}
