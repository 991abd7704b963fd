/**
 * The replicated state machine that the Raft replica drives. It applies entries to a `State`, notifies
 * listeners of the changes, and saves the state in an image on disk.
 *
 * Entries are applied in index order, each exactly once. A flush makes everything that was applied before the
 * call durable in one batch. A snapshot that does not match its hash is rejected and changes nothing.
 */

import type { Change, State } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import { type KnownLevels, needKnownLevel } from '../../../config/levels.ts';
import type { Cluster } from '../../../config/model.ts';
import { tryDecodeCommand } from '../../../config/store/codec.ts';
import { createState } from '../../../config/store/state.ts';
import type {
  Configuration,
  Entry,
  ReplicaEnv,
  SnapshotMeta,
  StateMachine,
} from '../../../consensus/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { damagedImage, type Image, type ImageError, type ImageMeta, image_version } from './image.ts';
import { large_entry_bytes } from './large-entries.ts';
import { readSnapshot, writeSnapshot } from './snapshot-stream.ts';

export type MachineEnv = Pick<ReplicaEnv, 'log' | 'fatal'> & {
  /** If undefined, a flush hashes all changes in one turn of the event loop. */
  readonly after?: ReplicaEnv['after'];
  /** The feature levels that this agent supports. By default, those of this release. */
  readonly levels?: KnownLevels | undefined;
  /**
   * Replaces {@link tryDecodeCommand} and must give the same results. It is meant for a process with many
   * replicas, which all decode the same entries.
   */
  readonly decode?: typeof tryDecodeCommand;
  /** Replaces `readSnapshot`, for the same purpose as `decode`. */
  readonly readSnapshot?: typeof readSnapshot;
  /** Called before an entry above {@link large_entry_bytes} is applied. */
  readonly beforeLargeEntry?: (() => void) | undefined;
};

export type ChangesHandler = (index: number, changes: readonly Change[], is_snapshot?: boolean) => void;

export interface Machine extends StateMachine {
  readonly state: State;
  /**
   * Calls `handler` after each entry that changed something, and after a snapshot with all its changes.
   * Returns a function that unsubscribes.
   */
  onChanges(handler: ChangesHandler): () => void;
  /** Does the work of the next `state.hash()` in short turns of the event loop. */
  prepareHash(): Promise<void>;
  /** Waits for the writes in progress and closes the image. It does not flush. */
  close(): Promise<void>;
}

const hashed_per_turn = 128;
/** The number of turns is limited, because new entries may change objects as fast as they are hashed. */
const max_hash_turns = 200;

const no_configuration: Configuration = {
  voters: [],
  voters_outgoing: [],
  learners: [],
  learners_next: [],
  auto_leave: false,
};

/**
 * Creates the state machine for an open image. If the image is damaged, closes it and throws `ImageError`.
 */
export async function openMachine(image: Image, env: MachineEnv): Promise<Machine> {
  try {
    return createMachine(image, env);
  } catch (error) {
    await image.close();
    throw error;
  }
}

/**
 * Creates the state machine for an image. Throws `ImageError` if the image's objects do not match the hash in
 * its meta record.
 */
export function createMachine(image: Image, env: MachineEnv): Machine {
  return new ImageMachine(image, env);
}

class ImageMachine implements Machine {
  readonly state: State = createState();
  readonly durable: SnapshotMeta;
  readonly #image: Image;
  readonly #env: MachineEnv;
  readonly #handlers = new Set<ChangesHandler>();
  /** The changes that are not in the image yet. Only the latest value for each table and key is kept. */
  #dirty = new Map<string, Change>();
  #term: number;
  #configuration: Configuration;
  /** Serializes the writes, in the order of the calls. */
  readonly #writes = createQueue();
  #hashing: Promise<void> | null = null;

  constructor(image: Image, env: MachineEnv) {
    this.#image = image;
    this.#env = env;
    const found = image.initial;
    if (found !== null) this.#load(found.meta, found.objects);
    this.#term = found?.meta.term ?? 0;
    this.#configuration = found?.meta.configuration ?? no_configuration;
    this.durable = this.#meta();
  }

  apply(entries: readonly Entry[]): readonly unknown[] {
    return entries.map((entry) => {
      const expected = this.state.index + 1;
      if (entry.index !== expected)
        throw new Error(`entry ${entry.index} is out of order: expected ${expected}`);
      if (entry.data.length > large_entry_bytes) this.#env.beforeLargeEntry?.();
      const result = this.#applyOne(entry);
      // Check the feature level before listeners act on the entry, because this release may misinterpret
      // entries of an unknown level.
      this.#needKnownLevel();
      this.#term = entry.term;
      this.#publish();
      return result;
    });
  }

  configuration(index: number, configuration: Configuration): void {
    if (index > this.state.index) throw new Error(`configuration of entry ${index} before it was applied`);
    this.#configuration = configuration;
  }

  async flush(): Promise<SnapshotMeta> {
    return this.#writes.take(async () => {
      if (!this.state.prepareHash(hashed_per_turn)) await this.#hashInTurns();
      // Read the metadata only now, because a snapshot may have been installed while this flush waited for
      // its turn.
      const meta = this.#imageMeta();
      const taken = this.#dirty;
      this.#dirty = new Map();
      try {
        await this.#image.write(meta, [...taken.values()]);
      } catch (error) {
        // The next flush must write these changes again. Changes that were made since then take precedence.
        this.#dirty = new Map([...taken, ...this.#dirty]);
        throw error;
      }
      return snapshotMeta(meta);
    });
  }

  async prepareHash(): Promise<void> {
    // All callers share one hashing loop. Many parallel loops would add up to one long turn of the event
    // loop.
    if (this.#hashing === null && !this.state.prepareHash(hashed_per_turn))
      this.#hashing = this.#hashInTurns().finally(() => {
        this.#hashing = null;
      });
    await this.#hashing;
  }

  /**
   * All members flush at the same index, so one long turn here would delay every lease renewal and vote of
   * the cluster.
   */
  async #hashInTurns(): Promise<void> {
    const { after } = this.#env;
    for (let turn = 0; after !== undefined && turn < max_hash_turns; turn++) {
      await sleep({ after }, 0);
      if (this.state.prepareHash(hashed_per_turn)) return;
    }
  }

  snapshot(chunk_bytes: number): { readonly meta: SnapshotMeta; readonly chunks: AsyncIterable<Uint8Array> } {
    const header = { index: this.state.index, hash: this.state.hash() };
    // Objects are replaced and never modified, so this list keeps representing the current state, however
    // often it is read later.
    const objects = [...this.state.entries()];
    const chunks = { [Symbol.asyncIterator]: () => writeSnapshot(header, objects, chunk_bytes) };
    return { meta: this.#meta(), chunks };
  }

  async restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { header, objects } = await (this.#env.readSnapshot ?? readSnapshot)(chunks);
    if (header.index !== meta.index)
      throw new Error(`the snapshot is at index ${header.index}: expected ${meta.index}`);
    const trial = createState();
    trial.load(meta.index, objects);
    if (trial.hash() !== header.hash) {
      throw new Error(`the snapshot's objects hash to ${trial.hash()}: expected ${header.hash}`);
    }
    if (meta.index < this.state.index) {
      throw new Error(
        `the snapshot is at index ${meta.index}, older than what is applied, ${this.state.index}`,
      );
    }
    for (const { table, value } of objects)
      if (table === 'cluster') needKnownLevel((value as Cluster | null)?.feature_level, this.#env.levels);
    const { index, term, configuration } = meta;
    const before = this.state.index;
    await this.#writes.take(async () => {
      await this.#image.replace(
        { version: image_version, index, term, configuration, hash: header.hash },
        objects,
      );
      // If an entry was applied during the write, the image and the state in memory would diverge.
      if (this.state.index !== before)
        throw new Error(`entry ${this.state.index} was applied while a snapshot was installed`);
      this.state.load(index, objects);
      this.#term = term;
      this.#configuration = configuration;
      this.#dirty = new Map();
    });
    // These changes are not marked as dirty, because the image already contains them.
    this.#notify(this.state.takeChanges(), true);
  }

  onChanges(handler: ChangesHandler): () => void {
    this.#handlers.add(handler);
    return () => {
      this.#handlers.delete(handler);
    };
  }

  async close(): Promise<void> {
    this.#handlers.clear();
    await this.#writes.take(() => this.#image.close());
  }

  #load(meta: ImageMeta, objects: readonly Change[]): void {
    const damaged = (why: string, cause?: unknown): ImageError =>
      damagedImage(`the state image is damaged: ${why}`, cause);
    try {
      this.state.load(meta.index, objects);
    } catch (error) {
      throw damaged(`an object cannot be hashed (${String(error)})`, error);
    }
    this.state.takeChanges();
    const hash = this.state.hash();
    if (hash !== meta.hash)
      throw damaged(
        `its ${objects.length} objects hash to ${hash}, but at index ${meta.index} they were written as ${meta.hash}`,
      );
    this.#needKnownLevel();
  }

  /** @throws UnknownLevel if this agent does not support the cluster's feature level. */
  #needKnownLevel(): void {
    needKnownLevel(this.state.get('cluster', cluster_key)?.feature_level, this.#env.levels);
  }

  #applyOne(entry: Entry): unknown {
    switch (entry.kind) {
      case 'empty':
      case 'config':
        this.state.skip(entry.index);
        return undefined;
      case 'command': {
        const decoded = (this.#env.decode ?? tryDecodeCommand)(entry.data);
        if (decoded.ok) return this.state.apply(entry.index, decoded.command);
        this.#env.log('error', 'rejected a Raft log entry that is not a valid command', {
          index: entry.index,
          reason: decoded.error.message,
        });
        this.state.skip(entry.index);
        return decoded;
      }
      default:
        return entry.kind satisfies never;
    }
  }

  #publish(): void {
    const changes = this.state.takeChanges();
    for (const change of changes) this.#dirty.set(dirtyKey(change), change);
    this.#notify(changes, false);
  }

  #notify(changes: readonly Change[], is_snapshot: boolean): void {
    if (changes.length === 0) return;
    for (const handler of this.#handlers) {
      try {
        handler(this.state.index, changes, is_snapshot);
      } catch (error) {
        // The state is correct, but a part of this agent has missed the change. Only a restart makes it
        // consistent again.
        const at = this.state.index;
        this.#env.fatal(`a listener failed on the changes of entry ${at}: ${String(error)}`, error);
      }
    }
  }

  #meta(): SnapshotMeta {
    return { index: this.state.index, term: this.#term, configuration: this.#configuration };
  }

  #imageMeta(): ImageMeta {
    return { version: image_version, ...this.#meta(), hash: this.state.hash() };
  }
}

function dirtyKey(change: Change): string {
  return `${change.table}/${change.key}`;
}

function snapshotMeta(meta: ImageMeta): SnapshotMeta {
  return { index: meta.index, term: meta.term, configuration: meta.configuration };
}
