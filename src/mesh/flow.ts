/**
 * Joins two byte streams with flow control from end to end. A reader that pauses holds the writer back, so
 * that data does not pile up in this agent's memory. A stream without flow control, as in tests, is forwarded
 * as fast as it writes.
 */
import type { ByteStream } from './mesh-types.ts';

/**
 * A {@link ByteStream} that may have flow control, as the mesh's streams and this host's consoles do. Their
 * `write` returns false if it has taken the bytes but the writer should stop until `onDrain`.
 */
export interface FlowStream extends ByteStream {
  onDrain?(handler: () => void): void;
  pause?(): void;
  resume?(): void;
}

function flow(from: FlowStream, to: FlowStream): void {
  from.onData((bytes) => {
    const more: unknown = to.write(bytes);
    if (more === false) from.pause?.();
  });
  to.onDrain?.(() => from.resume?.());
}

/** Joins two streams until either ends. */
export function pipeStreams(a: FlowStream, b: FlowStream): void {
  a.onClose(() => b.close());
  b.onClose(() => a.close());
  flow(a, b);
  flow(b, a);
}
