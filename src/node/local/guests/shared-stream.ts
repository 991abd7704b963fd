/**
 * Shares one connection to a guest's serial console among all viewers. QEMU serves only one client on a
 * serial socket, and silently leaves a second client waiting.
 */
import type { FlowStream } from '../../../mesh/flow.ts';

/** One viewer's side of the shared connection. */
class Viewer implements FlowStream {
  data: ((bytes: Uint8Array) => void) | null = null;
  drained: (() => void) | null = null;
  paused = false;
  #closed = false;
  #onClose: (() => void) | null = null;
  readonly #source: FlowStream;
  readonly #changed: () => void;

  constructor(source: FlowStream, changed: () => void) {
    this.#source = source;
    this.#changed = changed;
  }

  get closed(): boolean {
    return this.#closed;
  }

  write(bytes: Uint8Array): unknown {
    return this.#closed || this.#source.write(bytes);
  }

  onData(handler: (bytes: Uint8Array) => void): void {
    this.data = handler;
    this.#changed();
  }

  onDrain(handler: () => void): void {
    this.drained = handler;
  }

  onClose(handler: () => void): void {
    this.#onClose = handler;
    if (this.#closed) queueMicrotask(handler);
  }

  pause(): void {
    this.paused = true;
    this.#changed();
  }

  resume(): void {
    this.paused = false;
    this.#changed();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#changed();
    this.#onClose?.();
  }
}

/**
 * Returns a function that adds a viewer. The slowest viewer sets the pace, and the last one to leave closes
 * the source.
 */
function share(source: FlowStream, onEnd: () => void): () => FlowStream {
  let viewers: readonly Viewer[] = [];
  function changed(): void {
    viewers = viewers.filter(({ closed }) => !closed);
    if (viewers.length === 0) {
      onEnd();
      source.close();
    } else if (viewers.some(({ paused, data }) => paused || data === null)) source.pause?.();
    else source.resume?.();
  }
  source.pause?.();
  source.onData((bytes) => {
    for (const viewer of viewers) viewer.data?.(bytes);
  });
  source.onDrain?.(() => {
    for (const viewer of viewers) viewer.drained?.();
  });
  source.onClose(() => {
    for (const viewer of viewers) viewer.close();
  });
  return () => {
    const viewer = new Viewer(source, changed);
    viewers = [...viewers, viewer];
    return viewer;
  };
}

export class SharedStreams {
  readonly #open = new Map<string, Promise<() => FlowStream>>();

  /** @param connect Is called only if no viewer has the stream with this key open. */
  async open(key: string, connect: () => Promise<FlowStream>): Promise<FlowStream> {
    const known = this.#open.get(key);
    if (known) return (await known)();
    const forget = (): void => {
      if (this.#open.get(key) === shared) this.#open.delete(key);
    };
    const shared: Promise<() => FlowStream> = connect().then((source) => share(source, forget));
    shared.catch(forget);
    this.#open.set(key, shared);
    return (await shared)();
  }
}
