/**
 * On the secondary node of a mirrored disk, this finds the NBD write-zeroes requests whose range is already a
 * hole in the replica's sparse file. They can be skipped. A resync sends one for every 16 MiB of the
 * primary's holes, and the replica's NBD server would sync the file for each of them.
 *
 * A request is judged only by a search for holes that began after it had arrived, so every earlier write to
 * its range is seen.
 */
import { holeEnd } from './fast-path.ts';
import { returnThread, takeThread } from './thread-pool.ts';

/** Receives the headers of write-zeroes requests, split into those that lie in a hole and the others. */
export type OnSorted = (in_holes: readonly Buffer[], others: readonly Buffer[]) => void;

const offsetOf = (request: Buffer): number => Number(request.readBigUInt64BE(16));

export class HoleFilter {
  readonly #path: string;
  readonly #onSorted: OnSorted;
  #waiting: Buffer[] = [];
  #is_searching = false;

  /** @param path the replica's file, whose content must all be on stable storage */
  constructor(path: string, onSorted: OnSorted) {
    this.#path = path;
    this.#onSorted = onSorted;
  }

  /**
   * Takes a write-zeroes request, and later passes it to `onSorted`. Returns false if no thread is free, in
   * which case the caller keeps the request.
   */
  take(request: Buffer): boolean {
    if (!this.#is_searching) {
      if (!takeThread()) return false;
      this.#is_searching = true;
      // The requests that have arrived together share one search.
      queueMicrotask(() => void this.#search());
    }
    this.#waiting.push(request);
    return true;
  }

  /** Returns the requests that are still waiting, and forgets them. */
  cancel(): readonly Buffer[] {
    return this.#waiting.splice(0);
  }

  async #search(): Promise<void> {
    while (this.#waiting.length > 0) {
      const count = this.#waiting.length;
      const end = await holeEnd(this.#path, Math.min(...this.#waiting.map(offsetOf)));
      const {
        hole = [],
        data = [],
        later = [],
      } = Object.groupBy(this.#waiting, (request, at) => {
        if (at >= count || offsetOf(request) > end) return 'later';
        return offsetOf(request) + request.readUInt32BE(24) <= end ? 'hole' : 'data';
      });
      this.#waiting = later;
      if (hole.length + data.length > 0) this.#onSorted(hole, data);
    }
    this.#is_searching = false;
    returnThread();
  }
}
