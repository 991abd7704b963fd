/** The client interface through which the consensus benchmark loads either store, Skein or etcd. */

export interface StoreClient {
  /** Resolves when the store reports that the write is committed. */
  put(key: string, value: Uint8Array): Promise<void>;
  /**
   * Performs a linearizable read. Resolves to the size of the response in bytes, including the value. Rejects
   * if there is no response.
   */
  get(key: string): Promise<number>;
  close(): void;
}

/** Joins what is sent within one turn of the event loop into one write, as clients of both stores do. */
export class JoinedWrites {
  readonly #write: (bytes: readonly Uint8Array[]) => void;
  #waiting: Uint8Array[] = [];

  constructor(write: (bytes: readonly Uint8Array[]) => void) {
    this.#write = write;
  }

  send(bytes: Uint8Array): void {
    this.#waiting.push(bytes);
    if (this.#waiting.length > 1) return;
    queueMicrotask(() => {
      const all = this.#waiting;
      this.#waiting = [];
      this.#write(all);
    });
  }
}
