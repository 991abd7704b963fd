/**
 * Messages on a connection between sites, which are two clusters that are paired for replication. A frame has
 * the lengths of its two parts, then JSON, then raw bytes. Each side sends an empty frame every second, so
 * that silence means a broken link even while a call takes long.
 */

import type { Duplex } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import * as z from 'zod';
import { createQueue } from '../../runtime/turns.ts';
import { parseJson } from '../../text/decode.ts';

const header_bytes = 8;
export const max_frame_bytes = 4 << 20;
export const max_open_calls = 8;
/**
 * The connection is closed after this many ticks without data. Ticks are counted instead of time, so that a
 * pause of this process is not blamed on the link.
 */
const max_silent_ticks = 8;

const large_json_bytes = 64 * 1024;
const pause_ms = 20;

const envelope = z.object({
  id: z.int(),
  call: z.optional(z.string().max(64)),
  error: z.optional(z.string().max(1_000)),
  /**
   * The machine-readable reason of the error, with its details. Releases up to 0.2.0 send none, and ignore
   * it.
   */
  info: z.optional(z.unknown()),
  value: z.optional(z.unknown()),
  has_bytes: z.boolean(),
});

export type Message = Omit<z.infer<typeof envelope>, 'has_bytes'>;

/** @throws Error if it is too large */
export function encode(message: Message): Buffer {
  const given = (message.value as { bytes?: unknown } | null)?.bytes;
  const has_bytes = given instanceof Uint8Array;
  const bytes = has_bytes ? given : new Uint8Array();
  const value = has_bytes ? { ...(message.value as object), bytes: undefined } : message.value;
  const json = Buffer.from(JSON.stringify({ ...message, value, has_bytes }));
  checkSize(json.length + bytes.length);
  const header = Buffer.alloc(header_bytes);
  header.writeUInt32BE(json.length, 0);
  header.writeUInt32BE(bytes.length, 4);
  return Buffer.concat([header, json, bytes]);
}

function checkSize(size: number): void {
  if (size > max_frame_bytes)
    throw new Error(`a message has ${size} bytes: expected at most ${max_frame_bytes}`);
}

function decode(body: Buffer, json_bytes: number): Message {
  const parsed = envelope.safeParse(parseJson(body.toString('utf8', 0, json_bytes)));
  if (!parsed.success || (parsed.data.has_bytes && typeof parsed.data.value !== 'object'))
    throw new Error('received a malformed message');
  const { has_bytes, ...message } = parsed.data;
  if (!has_bytes) return message;
  return { ...message, value: { ...(message.value as object), bytes: body.subarray(json_bytes) } };
}

/** The returned function throws on a frame that is too large. */
function createReader(onFrame: (body: Buffer, json_bytes: number) => void): (chunk: Buffer) => void {
  const header: Buffer = Buffer.alloc(header_bytes);
  let part = header;
  let filled = 0;
  return (chunk) => {
    for (let at = 0; at < chunk.length;) {
      const copied = chunk.copy(part, filled, at);
      at += copied;
      filled += copied;
      if (filled < part.length) return;
      filled = 0;
      if (part === header) {
        const size = header.readUInt32BE(0) + header.readUInt32BE(4);
        checkSize(size);
        if (size > 0) part = Buffer.allocUnsafe(size);
      } else {
        onFrame(part, header.readUInt32BE(0));
        part = header;
      }
    }
  };
}

const large_messages = createQueue();

/**
 * Handles a large message in a queue that all connections share. Such messages are parsed one at a time, with
 * pauses in between, so that the agent can still send its heartbeats.
 */
function takeInTurn(socket: Duplex, take: () => void): void {
  socket.pause();
  void large_messages.take(async () => {
    if (!socket.destroyed) await Promise.try(take).catch((error: Error) => socket.destroy(error));
    await setTimeout(pause_ms);
    socket.resume();
  });
}

export interface ChannelEvents {
  /** Called for each received message. An error that it throws ends the connection. */
  message(message: Message): void;
  tick(): void;
  closed?(reason: Error): void;
}

export function runChannel(socket: Duplex, tick_ms: number, on: ChannelEvents): void {
  const read = createReader((body, json_bytes) => {
    const take = (): void => on.message(decode(body, json_bytes));
    if (json_bytes <= large_json_bytes) take();
    else takeInTurn(socket, take);
  });
  let reason = new Error('the connection was closed');
  let silent_ticks = 0;
  const timer = setInterval(() => {
    if (++silent_ticks > max_silent_ticks)
      socket.destroy(new Error(`nothing has arrived for ${(max_silent_ticks * tick_ms) / 1000} s`));
    else if (socket.writableLength === 0) socket.write(Buffer.alloc(header_bytes));
    on.tick();
  }, tick_ms);
  socket.on('data', (chunk: Buffer) => {
    silent_ticks = 0;
    try {
      read(chunk);
    } catch (error) {
      socket.destroy(error as Error);
    }
  });
  socket.on('error', (error) => {
    reason = error;
  });
  socket.on('close', () => {
    clearInterval(timer);
    on.closed?.(reason);
  });
}
