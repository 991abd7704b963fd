/**
 * Reports the end of a byte stream to the connection that carries it, which must not be closed as idle until
 * then.
 */
import type { CarrierStream } from './carrier.ts';

/**
 * Returns a wrapper of the stream that calls `onEnd` when it closes or is aborted. `onEnd` may be called more
 * than once.
 */
export function watchStream(stream: CarrierStream, onEnd: () => void): CarrierStream {
  return {
    get writable(): boolean {
      return stream.writable;
    },
    send: (bytes) => stream.send(bytes),
    onData: (handler) => stream.onData(handler),
    onDrain: (handler) => stream.onDrain(handler),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    onClose: (handler) =>
      stream.onClose(() => {
        onEnd();
        handler();
      }),
    close(): void {
      onEnd();
      stream.close();
    },
    abort(reason): void {
      onEnd();
      stream.abort(reason);
    },
  };
}
