/**
 * A short path through libp2p for the common message: one small yamux data frame on an idle connection.
 *
 * libp2p passes every message through three buffered streams (TCP, Noise and yamux) with an event for each.
 * That costs several times as much CPU as the encryption and the system call. This path sends and accepts the
 * same bytes, with the library's keys and flow control. It applies only while no layer has anything buffered,
 * so it cannot reorder data, and it leaves every other case to the library.
 *
 * The interfaces below name private fields of the pinned versions. libp2p-fast-path.test.ts checks them after
 * an upgrade.
 */
import type { Socket } from 'node:net';
import type { MessageStream, Stream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface';

type Bytes = Parameters<MessageStream['send']>[0];

interface Layer extends MessageStream, Pick<Stream, 'readStatus' | 'writeStatus' | 'remoteWriteStatus'> {
  onData(data: Bytes): void;
}

interface Decoder {
  readonly buffer: { readonly byteLength: number };
}

interface NoiseLayer extends Layer {
  readonly stream: Layer & { readonly socket: Socket };
  readonly decoder: Decoder;
  readonly handshake: {
    encrypt(plain: Uint8Array): Bytes;
    decrypt(sealed: Uint8Array, into: Uint8Array): Bytes;
  };
}

interface YamuxStream extends Layer {
  readonly streamId: number;
  readonly state: number;
  sendWindowCapacity: number;
  handleData(frame: { header: { type: number; flag: number; length: number }; data: Uint8Array }): void;
}

interface Yamux {
  readonly streams: readonly YamuxStream[];
  readonly decoder: Decoder;
  onCreateStream(): YamuxStream;
  onRemoteStream(stream: YamuxStream): void;
}

/** A Noise record is a 16-bit length, the encrypted bytes, and an authentication tag. */
const length_bytes = 2;
const tag_bytes = 16;
const max_record_bytes = 0xffff;
/**
 * A yamux header is 32 bits of version, type and flags (all zero for plain data), the stream's ID, and the
 * length.
 */
const header_bytes = 12;
/** yamux's `StreamState.Established`: no flag is waiting to be sent. */
const established = 3;

/** Gives each connection of a yamux factory the short path. The connections must be Noise over TCP. */
export function withFastPath(makeFactory: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const factory = makeFactory();
    const create = factory.createStreamMuxer.bind(factory);
    factory.createStreamMuxer = (connection): StreamMuxer => {
      const muxer = create(connection);
      install(connection as NoiseLayer, muxer as unknown as Yamux);
      return muxer;
    };
    return factory;
  };
}

/** Calls `handler` with the data of a stream, without an event if none is buffered. */
export function onStreamData(stream: Stream, handler: (chunk: Uint8Array) => void): void {
  stream.addEventListener('message', ({ data }) => {
    if (data instanceof Uint8Array) handler(data);
    else for (const part of data) handler(part);
  });
  const layer = stream as unknown as Layer;
  const buffer = layer.onData.bind(layer);
  layer.onData = (data) => {
    if (!(data instanceof Uint8Array && readsAtOnce(layer))) return buffer(data);
    try {
      handler(data);
    } catch (error) {
      // As with an event listener, a bug in the handler must not be mistaken for a broken connection.
      queueMicrotask(() => {
        throw error;
      });
    }
  };
}

function install(noise: NoiseLayer, muxer: Yamux): void {
  const tcp = noise.stream;
  const buffer = tcp.onData.bind(tcp);
  tcp.onData = (data) => {
    const taken = data instanceof Uint8Array ? receiveRecords(noise, muxer, data) : 0;
    if (taken < data.byteLength) buffer(taken === 0 ? data : data.subarray(taken));
  };

  const create = muxer.onCreateStream.bind(muxer);
  const accept = muxer.onRemoteStream.bind(muxer);
  muxer.onCreateStream = () => installOnStream(noise, create());
  muxer.onRemoteStream = (stream) => accept(installOnStream(noise, stream));
}

function installOnStream(noise: NoiseLayer, stream: YamuxStream): YamuxStream {
  const queue = stream.send.bind(stream);
  stream.send = (data) => (data instanceof Uint8Array && sendRecord(noise, stream, data)) || queue(data);
  return stream;
}

/** Returns false, having done nothing, if the data has to wait or to be split. */
function sendRecord(noise: NoiseLayer, stream: YamuxStream, data: Uint8Array): boolean {
  const { socket } = noise.stream;
  const sealed_bytes = header_bytes + data.length + tag_bytes;
  if (data.length === 0 || data.length > stream.sendWindowCapacity) return false;
  if (sealed_bytes > max_record_bytes || stream.state !== established) return false;
  if (!writesAtOnce(stream) || !writesAtOnce(noise) || !writesAtOnce(noise.stream)) return false;
  // The write that fills the socket must go through the library, which then holds back all streams.
  if (socket.writableLength + length_bytes + sealed_bytes >= socket.writableHighWaterMark) return false;

  const record = Buffer.allocUnsafe(length_bytes + sealed_bytes);
  const frame = record.subarray(length_bytes, -tag_bytes);
  frame.writeUInt32BE(0, 0);
  frame.writeUInt32BE(stream.streamId, 4);
  frame.writeUInt32BE(data.length, 8);
  frame.set(data, header_bytes);
  record.writeUInt16BE(sealed_bytes, 0);
  record.set(joined(noise.handshake.encrypt(frame)), length_bytes);
  stream.sendWindowCapacity -= data.length;
  socket.write(record);
  return true;
}

/** Delivers the whole records at the start of `chunk`, and returns how many bytes it took. */
function receiveRecords(noise: NoiseLayer, muxer: Yamux, chunk: Uint8Array): number {
  let at = 0;
  try {
    while (at + length_bytes < chunk.length) {
      if (!readsAtOnce(noise.stream) || noise.decoder.buffer.byteLength > 0) break;
      const start = at + length_bytes;
      const end = start + chunk[at]! * 256 + chunk[at + 1]!;
      if (end > chunk.length || end - start < tag_bytes) break;
      const plain = noise.handshake.decrypt(
        chunk.subarray(start, end),
        chunk.subarray(start, end - tag_bytes),
      );
      at = end;
      if (!receiveFrame(noise, muxer, joined(plain))) noise.onData(plain);
    }
    return at;
  } catch (error) {
    // The record was altered, or the peer exceeded its window.
    noise.abort(error as Error);
    return chunk.length;
  }
}

/**
 * Returns false, having done nothing, unless `plain` is exactly one data frame without flags for an open
 * stream.
 */
function receiveFrame(noise: NoiseLayer, muxer: Yamux, plain: Uint8Array): boolean {
  const length = plain.length - header_bytes;
  if (length <= 0 || !readsAtOnce(noise) || muxer.decoder.buffer.byteLength > 0) return false;
  if (uint32(plain, 0) !== 0 || uint32(plain, 8) !== length) return false;
  const id = uint32(plain, 4);
  const stream = muxer.streams.find(({ streamId }) => streamId === id);
  stream?.handleData({ header: { type: 0, flag: 0, length }, data: plain.subarray(header_bytes) });
  return stream !== undefined;
}

function readsAtOnce(layer: Layer): boolean {
  return (
    layer.readStatus === 'readable' && layer.remoteWriteStatus === 'writable' && layer.readBufferLength === 0
  );
}

function writesAtOnce(layer: Layer): boolean {
  return layer.writeStatus === 'writable' && !layer.writableNeedsDrain && layer.writeBufferLength === 0;
}

function joined(data: Bytes): Uint8Array {
  return data instanceof Uint8Array ? data : data.subarray();
}

function uint32(bytes: Uint8Array, at: number): number {
  return bytes[at]! * 0x1000000 + bytes[at + 1]! * 0x10000 + bytes[at + 2]! * 0x100 + bytes[at + 3]!;
}
