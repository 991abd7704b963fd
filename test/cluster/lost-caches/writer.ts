/**
 * Generates the writes of one guest, and checks that its replicas are durable and identical. The checks read
 * only the data that has reached stable storage.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Dice } from '../../walk/dice.ts';
import { type Lab, patience_ms, sleep, waitUntil } from '../support.ts';
import { block_bytes, disk_blocks, first_block, GuestConsole, type Request } from './guest.ts';
import { Ledger } from './ledger.ts';

const flush: Request = { type: 'flush', first: 0, count: 0 };
/** The pause between writes. A faster guest would overwrite the evidence of a lost write. */
const pause_ms = 300;

/** Returns up to four requests. Each is in another quarter of the disk, so that they do not overlap. */
function randomRequests(dice: Dice): Request[] {
  const quarter = (disk_blocks - first_block) / 4;
  const start = dice.pick([0, 1, 2, 3]);
  return Array.from({ length: dice.pick([1, 1, 2, 4]) }, (_, at) => {
    const count = dice.chance(0.1) ? dice.pick([16, 33, 64]) : dice.pick([1, 1, 2, 3]);
    const first =
      first_block + ((start + at) % 4) * quarter + Math.floor(dice.fraction() * (quarter - count));
    return { type: dice.chance(0.15) ? dice.pick(['zero', 'discard'] as const) : 'write', first, count };
  });
}

export class Writer {
  readonly name: string;
  readonly #lab: Lab;
  readonly #images: ReadonlyMap<string, string>;
  readonly #dice: Dice;
  readonly #console: GuestConsole;
  readonly #ledger = new Ledger();
  #batches = 0;
  #writing = false;
  #load: Promise<void> = Promise.resolve();

  /** @param images the file with the stable data on each node */
  constructor(lab: Lab, name: string, images: ReadonlyMap<string, string>, dice: Dice) {
    this.name = name;
    this.#lab = lab;
    this.#images = images;
    this.#dice = dice;
    this.#console = new GuestConsole(
      [...images.keys()].map((node) => join(lab.node(node).run_dir, 'kvm', name, 'serial.sock')),
    );
  }

  /** Writes in the background, now and then with FUA or a flush. `stop` reports any failure. */
  start(): void {
    this.#writing = true;
    this.#load = this.#keepWriting();
    this.#load.catch(() => undefined);
  }

  stop(): Promise<void> {
    this.#writing = false;
    return this.#load;
  }

  close(): void {
    this.#console.close();
  }

  async writeWithoutFlush(): Promise<void> {
    for (let batch = 0; batch < 4; batch += 1) await this.#run(randomRequests(this.#dice));
  }

  /**
   * Writes once, and returns whether `node` has not synced the write yet. It is a single request, because
   * FUSE would make a second one wait for a sync of the first.
   */
  async writeOnce(node: string): Promise<boolean> {
    const count = this.#dice.pick([4, 16, 64]);
    const first = first_block + Math.floor(this.#dice.fraction() * (disk_blocks - first_block - count));
    await this.#run([{ type: 'write', first, count }]);
    return this.#ledger.missingIn(this.#images.get(node)!, new Map([[first, this.#batches]])).length > 0;
  }

  flush(): Promise<void> {
    return this.#run([flush]);
  }

  /** Returns the primary node and the nodes that are in sync, according to the replicated configuration. */
  async state(): Promise<{ readonly primary: string; readonly in_sync: readonly string[] }> {
    const query = { resource: 'instance', names: [this.name], fields: ['pnode', 'mirror'] } as const;
    const { rows } = await waitUntil(
      () => this.#lab.node('n1').call('query', query),
      `the state of ${this.name}`,
    );
    const primary = String(rows[0]!.pnode);
    return { primary, in_sync: rows[0]!.mirror === 'in sync' ? [...this.#images.keys()] : [primary] };
  }

  async isInSync(): Promise<boolean> {
    return (await this.state()).in_sync.length === 2;
  }

  async untilInSync(): Promise<void> {
    await waitUntil(() => this.isInSync(), `${this.name} to be in sync`, 2 * patience_ms, 100);
  }

  /** Asserts that each replica that is in sync has every durable write to these blocks, or to all blocks. */
  async assertDurable(blocks?: readonly number[]): Promise<void> {
    const promises = this.#ledger.promises(blocks);
    for (const [node, image] of this.#images) {
      const counts = async (): Promise<boolean> => (await this.state()).in_sync.includes(node);
      if (this.#ledger.missingIn(image, promises).length === 0 || !(await counts())) continue;
      // A resync may have ended before that query, or begun after it. Only a read between two queries is
      // proof.
      const missing = this.#ledger.missingIn(image, promises);
      if (missing.length > 0 && (await counts()))
        assert.fail(
          `${this.name} is in sync on ${node}, but lacks ${missing.length} durable blocks: ${missing.slice(0, 5).join(', ')}`,
        );
    }
  }

  /** Flushes the disk, waits until it is in sync, and asserts that its replicas are identical. */
  async assertIdentical(): Promise<void> {
    const read = async (): Promise<readonly Buffer[] | false> => {
      await this.flush();
      await this.untilInSync();
      const images = [...this.#images.values()].map((image) => readFileSync(image));
      return (await this.isInSync()) && images;
    };
    const images = await waitUntil(read, `${this.name} to stay in sync`);
    if (images[0]!.equals(images[1]!)) return;
    const differences = Array.from({ length: disk_blocks }).flatMap((_, block) => {
      const [a, b] = images.map((image) => image.subarray(block * block_bytes, (block + 1) * block_bytes));
      return a!.equals(b!) ? [] : `block ${block} has batches ${a!.readUInt32LE()} and ${b!.readUInt32LE()}`;
    });
    assert.fail(
      `${this.name} is in sync after batch ${this.#batches}, but ${differences.length} blocks differ: ${differences.slice(0, 5).join(', ')}`,
    );
  }

  async #keepWriting(): Promise<void> {
    while (this.#writing) {
      const requests = randomRequests(this.#dice);
      if (this.#dice.chance(0.2)) requests.splice(this.#dice.pick([0, 1, 4]), 0, flush);
      await this.#run(requests, this.#dice.chance(0.15));
      if (this.#dice.chance(0.5)) await sleep(pause_ms);
    }
  }

  async #run(requests: readonly Request[], fua = false): Promise<void> {
    this.#batches += 1;
    const batch = { number: this.#batches, fua, requests };
    this.#ledger.begin(batch);
    await this.assertDurable(this.#ledger.complete(batch, await this.#console.run(batch)));
  }
}
