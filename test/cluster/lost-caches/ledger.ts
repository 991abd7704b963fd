/** Records which writes a guest may rely on, and finds those that an image lacks. */
import { closeSync, openSync, readSync } from 'node:fs';
import { type Batch, block_bytes, type Completion, type Request } from './guest.ts';

export function blocksOf({ first, count }: Request): readonly number[] {
  return Array.from({ length: count }, (_, at) => first + at);
}

/** Each map has block numbers as keys and batch numbers as values. */
export class Ledger {
  readonly #durable = new Map<number, number>();
  readonly #unflushed = new Map<number, number>();
  readonly #zeroed = new Map<number, number>();

  begin({ number, requests }: Batch): void {
    for (const block of requests.filter(({ type }) => type !== 'write').flatMap(blocksOf))
      this.#zeroed.set(block, number);
  }

  /** Returns the blocks that have become durable. A flush does not cover the writes of its own batch. */
  complete({ number, requests }: Batch, { booted, durable }: Completion): readonly number[] {
    if (booted) this.#unflushed.clear();
    const promised = new Map(requests.some(({ type }) => type === 'flush') ? this.#unflushed : []);
    for (const block of promised.keys()) this.#unflushed.delete(block);
    // A disk may ignore a discard.
    for (const block of requests.filter(({ type }) => type !== 'discard').flatMap(blocksOf)) {
      this.#unflushed.set(block, number);
      if (durable) promised.set(block, number);
    }
    for (const [block, batch] of promised) this.#durable.set(block, batch);
    return [...promised.keys()];
  }

  /** Returns a snapshot of the durable batch of each block. */
  promises(blocks: readonly number[] = [...this.#durable.keys()]): ReadonlyMap<number, number> {
    return new Map(blocks.map((block) => [block, this.#durable.get(block)!]));
  }

  /** Describes each block that has neither its promised write nor a later one. */
  missingIn(image: string, promises: ReadonlyMap<number, number>): readonly string[] {
    const words = new Uint32Array(block_bytes / 4);
    const fd = openSync(image, 'r');
    try {
      return [...promises].flatMap(([block, promised]) => {
        readSync(fd, words.fill(0), 0, block_bytes, block * block_bytes);
        const [number = 0, place] = words;
        if (words.at(-1) !== number || place !== (number && block)) return `block ${block} is damaged`;
        const found = number || (this.#zeroed.get(block) ?? 0);
        return found < promised ? `block ${block} has batch ${number} instead of ${promised}` : [];
      });
    } finally {
      closeSync(fd);
    }
  }
}
