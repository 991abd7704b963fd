/**
 * The safety oracle of the Raft simulation. It checks the properties in figure 3.2 of the Raft thesis and the
 * guarantees of the replica's interface. It observes only each member's disk calls, sent frames, applied
 * entries and reported status.
 *
 * As soon as any member treats an entry as committed, the oracle adds it to a reference log, which never
 * changes. The first violation ends the run.
 */
import type {
  Configuration,
  Entry,
  MemberId,
  ReplicaStatus,
  SnapshotMeta,
} from '../../src/consensus/index.ts';
import { configurationOf, decodeConfiguration, encodeConfiguration } from '../../src/consensus/index.ts';
import { decodeCommand, type Image } from './kv.ts';
import { type LogModel, lastIndex, termAt, type WatchedLog } from './watched-log.ts';

interface Committed {
  readonly term: number;
  readonly hash: number;
  /**
   * The term of the first member that was seen to know of the commit. It is at least the term in which the
   * entry was committed.
   */
  readonly known_in_term: number;
  /** The state machine's hash after this entry, or null until a member has applied it. */
  state_hash: number | null;
}

export class Oracle {
  /** The first violation, or null. */
  breach: string | null = null;
  /** The configuration of the highest applied config entry. */
  configuration: Configuration = configurationOf([]);
  configuration_index = 0;
  /** The highest index at which any member has ever had a configuration entry in its log. */
  change_seen_index = 0;
  /** The highest index with an acknowledged write. */
  acked_index = 0;
  readonly #log: Committed[] = [];
  readonly #leaders = new Map<number, MemberId>();
  /** The hash of each entry and the term of its predecessor, keyed by term and index. */
  readonly #entries = new Map<number, { readonly hash: number; before: number | undefined }>();
  /** The index at which each command took effect, by command ID. */
  readonly #effects = new Map<number, number>();
  /** The commands whose client was told that they had no effect. */
  readonly #denied = new Set<number>();
  /** All committed configurations, oldest first. */
  readonly #configurations: { readonly index: number; readonly text: string }[] = [];
  readonly #images = new Map<number, string>();
  /** The Raft indices at which a state machine was restored from a snapshot. */
  readonly #restored = new Set<number>();

  /** The highest index known to be committed. */
  get committed_index(): number {
    return this.#log.length;
  }

  /** The number of terms that have had a leader. */
  get terms_led(): number {
    return this.#leaders.size;
  }

  fail(reason: string): void {
    this.breach ??= reason;
  }

  /**
   * Checks log matching by induction: each index and term has one content and one predecessor (Raft thesis,
   * section 3.5).
   */
  entry(id: MemberId, entry: Entry, hash: number, before: number | undefined): void {
    if (entry.kind === 'config') this.change_seen_index = Math.max(this.change_seen_index, entry.index);
    const key = entry.term * 2 ** 32 + entry.index;
    const known = this.#entries.get(key);
    if (known === undefined) {
      this.#entries.set(key, { hash, before });
      return;
    }
    const name = `entry ${entry.index} of term ${entry.term}`;
    if (known.hash !== hash) this.fail(`log matching: member ${id} has another ${name}`);
    if (known.before === undefined) known.before = before;
    else if (before !== undefined && known.before !== before) {
      this.fail(
        `log matching: ${name} follows term ${before} at member ${id}, term ${known.before} elsewhere`,
      );
    }
  }

  /** Checks an entry that a member has applied. `state_hash` covers all entries up to this one. */
  applied(id: MemberId, entry: Entry, hash: number, state_hash: number, term: number): void {
    const at = entry.index;
    this.#commit(id, at, entry.term, hash, term);
    const known = this.#log[at - 1];
    if (known === undefined) return;
    if (known.state_hash !== null) {
      if (known.state_hash !== state_hash)
        this.fail(`state of member ${id} at index ${at} differs from another's`);
      return;
    }
    known.state_hash = state_hash;
    if (entry.kind === 'config' && at > this.configuration_index) {
      this.configuration = decodeConfiguration(entry.data);
      this.configuration_index = at;
      this.#configurations.push({ index: at, text: textOf(this.configuration) });
    }
    if (entry.kind !== 'command') return;
    const command = decodeCommand(entry.data).id;
    if (this.#denied.has(command))
      this.fail(`command ${command} took effect at ${at}, its client was told it did not`);
    const twice = this.#effects.get(command);
    if (twice !== undefined) this.fail(`command ${command} took effect at ${twice} and at ${at}`);
    this.#effects.set(command, at);
  }

  /**
   * Checks that a snapshot, or the start of a compacted log, has the configuration that was committed at its
   * index.
   */
  boundary(id: MemberId, { index, configuration }: SnapshotMeta): void {
    const known = this.#configurations.findLast((change) => change.index <= index);
    if (known !== undefined && known.text !== textOf(configuration))
      this.fail(
        `member ${id} has a snapshot of ${index} with another configuration than was committed there`,
      );
  }

  /**
   * Whether no membership change is in progress: the configuration is not joint, and no member holds a change
   * that could still be committed.
   */
  get settled(): boolean {
    const { configuration, change_seen_index } = this;
    if (configuration.voters_outgoing.length > 0) return false;
    return change_seen_index === this.configuration_index || this.stateHash(change_seen_index) !== null;
  }

  /**
   * Checks that an image (a saved copy of the state machine) that was taken or restored has the same state as
   * all members have at its index.
   */
  image(id: MemberId, { meta, hash, state }: Image, restored: boolean): void {
    if (restored) this.#restored.add(meta.index);
    const known = this.#log[meta.index - 1];
    if (meta.index > 0 && known?.state_hash !== hash) {
      this.fail(
        `member ${id} has an image of index ${meta.index} with hash ${hash}, not ${known?.state_hash}`,
      );
    }
    if (meta.index > 0 && known?.term !== meta.term)
      this.fail(`member ${id}: image ${meta.index} of term ${meta.term}`);
    const other = this.#images.get(meta.index);
    if (other === undefined) this.#images.set(meta.index, state);
    else if (other !== state) this.fail(`member ${id} has another state at index ${meta.index}`);
  }

  /**
   * Checks a member's new status.
   * @returns Whether the member has just become the leader of its term.
   */
  status(id: MemberId, before: ReplicaStatus | null, now: ReplicaStatus, log: WatchedLog): boolean {
    if (before !== null) {
      if (now.term < before.term) this.fail(`member ${id}: term went from ${before.term} to ${now.term}`);
      if (now.commit < before.commit)
        this.fail(`member ${id}: commit went from ${before.commit} to ${now.commit}`);
      if (now.applied < before.applied)
        this.fail(`member ${id}: applied went from ${before.applied} to ${now.applied}`);
    }
    // After a snapshot is restored, the commit index keeps its old value until the log has been replaced.
    if (now.applied > now.commit && !this.#restored.has(now.applied))
      this.fail(`member ${id}: applied ${now.applied} beyond commit ${now.commit}`);
    this.#commits(id, now, log);
    if (now.role !== 'leader') return false;
    const leader = this.#leaders.get(now.term);
    if (leader === id) return false;
    if (leader !== undefined) this.fail(`members ${leader} and ${id} both lead term ${now.term}`);
    this.#leaders.set(now.term, id);
    this.#completeness(id, now.term, log.given);
    return true;
  }

  /** Records that a client was told that command `id` has certainly failed. */
  denied(id: number): void {
    const at = this.#effects.get(id);
    if (at !== undefined)
      this.fail(`command ${id} took effect at ${at}, and its client is told that it did not`);
    this.#denied.add(id);
  }

  /** A client was told that command `id` took effect at `index`. */
  acked(id: number, index: number): void {
    const at = this.#effects.get(id);
    if (at !== index) this.fail(`command ${id} acknowledged at ${index}, took effect at ${at ?? 'none'}`);
    this.acked_index = Math.max(this.acked_index, index);
  }

  /** Returns whether any member is known to have treated this entry as committed. */
  isCommitted(index: number, term: number): boolean {
    return this.#log[index - 1]?.term === term;
  }

  effectOf(id: number): number | undefined {
    return this.#effects.get(id);
  }

  stateHash(index: number): number | null {
    return this.#log[index - 1]?.state_hash ?? null;
  }

  /** Checks the member's newly committed entries against the reference log. */
  #commits(id: MemberId, { commit, term }: ReplicaStatus, log: WatchedLog): void {
    const { base, slots } = log.given;
    const to = Math.min(commit, lastIndex(log.given));
    for (let i = Math.max(log.checked, base.index) + 1; i <= to; i++) {
      const { term: entry_term, hash } = slots[i - base.index - 1]!;
      this.#commit(id, i, entry_term, hash, term);
    }
    log.checked = Math.max(log.checked, to);
  }

  #commit(id: MemberId, index: number, term: number, hash: number, known_in_term: number): void {
    const known = this.#log[index - 1];
    if (known !== undefined) {
      if (known.hash === hash && known.term === term) return;
      this.fail(
        `member ${id} has entry ${index} of term ${term} committed, others have it of term ${known.term}`,
      );
    } else if (index === this.#log.length + 1) {
      this.#log.push({ term, hash, known_in_term, state_hash: null });
    } else {
      this.fail(`member ${id} has ${index} committed, nobody has ${this.#log.length + 1}`);
    }
  }

  /**
   * Checks that a leader has every entry that was committed in an earlier term (Raft thesis, section 3.6.3).
   */
  #completeness(id: MemberId, term: number, log: LogModel): void {
    for (let i = this.#log.length; i > log.base.index; i--) {
      const known = this.#log[i - 1]!;
      if (known.known_in_term < term && termAt(log, i) !== known.term) {
        this.fail(`member ${id} leads term ${term} without the committed entry ${i} of term ${known.term}`);
        return;
      }
    }
  }
}

const decoder = new TextDecoder();

/** Returns a text form of a configuration that is the same for equal configurations. */
export function textOf(configuration: Configuration): string {
  return decoder.decode(encodeConfiguration(configuration));
}
