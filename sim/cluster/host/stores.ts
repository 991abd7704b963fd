/**
 * The state image (the saved copy of the cluster state) and the record files of a simulated host. As with the
 * real image.ts and durable-file.ts, a write is durable when its promise resolves. A write that is
 * interrupted by the end of the agent or by a power cut is atomic: the disk has either the old or the new
 * content. Successive agents share only frozen objects, so each reads back exactly what was written.
 */
import type { Change } from '../../../src/config/api.ts';
import { deepFreeze } from '../../../src/config/store/plain-data.ts';
import { diskError } from '../../../src/consensus/testing/memory-disk.ts';
import type { Records } from '../../../src/node/base/host/host.ts';
import { type Image, ImageError, type ImageMeta } from '../../../src/node/base/store/image.ts';

/** Simulates the latency of a synced write. */
export type StoreGate = () => Promise<void>;

export type StoreFault = 'EIO' | 'ENOSPC';

/** The writes in progress, in order. */
class Flight {
  #acts: (() => void)[] = [];

  /** Waits, then does `act` unless `check` throws. */
  async write(gate: StoreGate, check: () => void, act: () => void): Promise<void> {
    this.#acts.push(act);
    await gate();
    this.#acts = this.#acts.filter((one) => one !== act);
    check();
    act();
  }

  /** Handles the death of the writer: some of the oldest writes reach the disk, and the rest are lost. */
  cut(lands: () => boolean): void {
    const acts = this.#acts;
    this.#acts = [];
    for (const act of acts) {
      if (!lands()) return;
      act();
    }
  }
}

interface ReadObject {
  readonly text: string;
  readonly change: Change;
}

/** Hosts that load the same snapshot write the same changes, and share their texts. */
const texts = new WeakMap<Change, string>();

function textOf(change: Change): string {
  const text = texts.get(change) ?? JSON.stringify(change);
  texts.set(change, text);
  return text;
}

export class SimImage {
  /** An injected fault: the error code of the device, or null if it works. */
  fault: StoreFault | null = null;
  readonly #flight = new Flight();
  #meta: ImageMeta | null = null;
  /** The JSON text of each stored object, by table and key. */
  #objects = new Map<string, string>();
  /**
   * A cache of the objects that were last read, with the JSON that they were parsed from. The objects are
   * frozen.
   */
  #read = new Map<string, ReadObject>();

  wipe(): void {
    this.#meta = null;
    this.#objects = new Map();
    this.#read = new Map();
  }

  /** Takes the durable content of another image. */
  copyFrom(other: SimImage): void {
    this.wipe();
    this.#meta = other.#meta;
    this.#objects = new Map(other.#objects);
  }

  /**
   * Returns all objects. It reuses the parsed ones, because most of the image has not changed since the agent
   * last started.
   */
  #changes(): readonly Change[] {
    const read = new Map<string, ReadObject>();
    const changes = [...this.#objects]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, text]) => {
        const before = this.#read.get(key);
        const now = before?.text === text ? before : { text, change: deepFreeze(JSON.parse(text) as Change) };
        read.set(key, now);
        return now.change;
      });
    this.#read = read;
    return changes;
  }

  /**
   * Interrupts the writes in progress.
   * @param lands Returns whether the next of them still reaches the disk.
   */
  cut(lands: () => boolean): void {
    this.#flight.cut(this.fault === null ? lands : () => false);
  }

  /** @throws ImageError while the device fails */
  open(gate: StoreGate): Image {
    if (this.fault !== null) {
      const cause = diskError(this.fault, 'image');
      throw new ImageError(`the state image cannot be opened: ${cause.message}`, cause);
    }
    let failed: Error | null = null;
    // After a failed write, LevelDB refuses all writes until it is reopened.
    const check = () => {
      if (failed === null && this.fault !== null) failed = diskError(this.fault, 'image');
      if (failed !== null) throw failed;
    };
    const initial =
      this.#meta === null
        ? null
        : {
            meta: this.#meta,
            objects: this.#changes(),
          };
    const put = (changes: readonly Change[]) => {
      for (const change of changes) {
        const key = `${change.table}/${change.key}`;
        if (change.value === null) this.#objects.delete(key);
        else this.#objects.set(key, textOf(change));
      }
    };
    return {
      initial,
      write: (meta, changes) =>
        this.#flight.write(gate, check, () => {
          put(changes);
          this.#meta = meta;
        }),
      replace: (meta, objects) =>
        this.#flight.write(gate, check, () => {
          this.#objects = new Map();
          put(objects);
          this.#meta = meta;
        }),
      close: () => Promise.resolve(),
    };
  }
}

export class SimRecords {
  /** An injected fault: the error code of the device, or null if it works. */
  fault: StoreFault | null = null;
  readonly #flight = new Flight();
  #texts = new Map<string, string>();
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  get count(): number {
    return this.#texts.size;
  }

  wipe(): void {
    this.#texts = new Map();
  }

  /** Takes the durable content of other records. */
  copyFrom(other: SimRecords): void {
    this.#texts = new Map(other.#texts);
  }

  /**
   * Interrupts the writes in progress.
   * @param lands Returns whether the next of them still reaches the disk.
   */
  cut(lands: () => boolean): void {
    this.#flight.cut(this.fault === null ? lands : () => false);
  }

  open(gate: StoreGate): Records {
    const works = () => {
      if (this.fault === 'EIO') throw diskError('EIO', this.#directory);
    };
    const takes = () => {
      if (this.fault !== null) throw diskError(this.fault, this.#directory);
    };
    return {
      list: async () => {
        works();
        return [...this.#texts.keys()].sort();
      },
      read: async (name) => {
        works();
        const text = this.#texts.get(name);
        return text === undefined ? null : (JSON.parse(text) as unknown);
      },
      write: async (name, value) => {
        const text = JSON.stringify(value);
        await this.#flight.write(gate, takes, () => void this.#texts.set(name, text));
      },
      remove: (name) => this.#flight.write(gate, works, () => void this.#texts.delete(name)),
      pathOf: (name) => `${this.#directory}/${name}`,
    };
  }
}
