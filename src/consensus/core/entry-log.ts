/**
 * The tail of the Raft log that is held in memory, and how much of it is durable. `durable` covers only
 * entries that are still in the log: if entries are replaced while they are being written, that write does
 * not make their replacements durable (an ABA race). Compaction never drops an entry that is not durable.
 * This class does not know the commit index, so the caller must protect committed entries.
 */
import { invariant } from '../invariant.ts';
import type { Entry, SnapshotMeta } from '../types.ts';

interface Write {
  readonly seq: number;
  /**
   * The highest index of this write that has not been replaced since. It is below `first` if all were
   * replaced.
   */
  last: number;
  readonly first: number;
}

export class EntryLog {
  #boundary: { readonly index: number; readonly term: number };
  #entries: Entry[];
  #handed: number;
  #durable: number;
  #writes: Write[] = [];

  /**
   * @param entries The entries on disk. They may overlap the snapshot, but there must be no gap between it
   * and them.
   */
  constructor(snapshot: Pick<SnapshotMeta, 'index' | 'term'>, entries: readonly Entry[]) {
    const first = entries[0];
    if (first !== undefined && first.index <= snapshot.index) {
      // The entries overlap the snapshot. The first one becomes the boundary, the index and term just before
      // the entries in memory, because its predecessor's term is unknown.
      this.#boundary = { index: first.index, term: first.term };
      this.#entries = entries.slice(1);
    } else {
      this.#boundary = { index: snapshot.index, term: snapshot.term };
      this.#entries = entries.slice();
    }
    this.#check(this.#boundary, this.#entries);
    this.#handed = this.lastIndex;
    this.#durable = this.lastIndex;
    invariant(this.matches(snapshot.index, snapshot.term), () => {
      return `log of ${this.firstIndex}..${this.lastIndex} does not contain its snapshot ${snapshot.index} of term ${snapshot.term}`;
    });
  }

  get firstIndex(): number {
    return this.#boundary.index + 1;
  }

  get lastIndex(): number {
    return this.#boundary.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#boundary.term;
  }

  /** Every entry up to here is on disk, as it stands in this log. */
  get durable(): number {
    return this.#durable;
  }

  /** Returns the entry's term, or undefined if `index` is beyond the last entry or is no longer in memory. */
  term(index: number): number | undefined {
    if (index === this.#boundary.index) return this.#boundary.term;
    return this.#entries[index - this.firstIndex]?.term;
  }

  matches(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /**
   * Entries `from` to `to` inclusive, as far as in memory, up to `max_bytes` of payload but at least one.
   */
  slice(from: number, to: number, max_bytes: number = Number.POSITIVE_INFINITY): Entry[] {
    invariant(from >= this.firstIndex, () => `entry ${from} is no longer in memory (${this.firstIndex} is)`);
    const start = from - this.firstIndex;
    let end = Math.min(to - this.firstIndex + 1, this.#entries.length);
    if (max_bytes !== Number.POSITIVE_INFINITY) {
      let bytes = 0;
      for (let i = start; i < end; i++) {
        bytes += this.#entries[i]!.data.length;
        if (bytes > max_bytes && i > start) end = i;
      }
    }
    return this.#entries.slice(start, Math.max(start, end));
  }

  /**
   * Whether a log with this last index and term is at least as up to date as this one (thesis, section
   * 3.6.1).
   */
  isUpToDate(last_index: number, last_term: number): boolean {
    return last_term > this.lastTerm || (last_term === this.lastTerm && last_index >= this.lastIndex);
  }

  /**
   * Returns the highest index at or below `index` at which this log may agree with a log whose entry at
   * `index` has `term`. That is the highest one whose term is not above `term`, or is no longer in memory. It
   * lets the leader skip many mismatched entries at once (Ongaro's thesis, section 3.5).
   */
  agreement(index: number, term: number): number {
    let at = Math.min(index, this.lastIndex);
    while (at > 0) {
      const here = this.term(at);
      if (here === undefined || here <= term) break;
      at--;
    }
    return at;
  }

  /** Appends; entries from `entries[0].index` on that were there are replaced. */
  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    invariant(first.index >= this.firstIndex && first.index <= this.lastIndex + 1, () => {
      return `append at ${first.index} to a log of ${this.firstIndex}..${this.lastIndex}`;
    });
    const before = first.index - 1;
    this.#check({ index: before, term: this.term(before)! }, entries);
    if (before < this.lastIndex) {
      this.#entries.length = first.index - this.firstIndex;
      this.#handed = Math.min(this.#handed, before);
      this.#durable = Math.min(this.#durable, before);
      for (const write of this.#writes) write.last = Math.min(write.last, before);
    }
    for (const entry of entries) this.#entries.push(entry);
  }

  /**
   * Returns the entries that have not yet been given out for writing, and records them as the write number
   * `seq`.
   */
  takeUnwritten(seq: number): Entry[] {
    if (this.#handed === this.lastIndex) return [];
    const entries = this.slice(this.#handed + 1, this.lastIndex);
    this.#writes.push({ seq, first: this.#handed + 1, last: this.lastIndex });
    this.#handed = this.lastIndex;
    return entries;
  }

  hasUnwritten(): boolean {
    return this.#handed < this.lastIndex;
  }

  /** All writes up to `seq` are durable. */
  synced(seq: number): void {
    while (this.#writes[0] !== undefined && this.#writes[0].seq <= seq) {
      const write = this.#writes.shift()!;
      if (write.last >= write.first) this.#durable = Math.max(this.#durable, write.last);
    }
    invariant(this.#durable <= this.#handed, () => `durable ${this.#durable} beyond written ${this.#handed}`);
  }

  /** Entries up to `index` leave memory, as far as they are durable. */
  compact(index: number): void {
    const upto = Math.min(index, this.#durable);
    const term = this.term(upto);
    if (upto <= this.#boundary.index || term === undefined) return;
    this.#entries.splice(0, upto - this.#boundary.index);
    this.#boundary = { index: upto, term };
  }

  /** Empties the log, after the log store on disk has been replaced by the snapshot `meta`. */
  restore(meta: Pick<SnapshotMeta, 'index' | 'term'>): void {
    this.#boundary = { index: meta.index, term: meta.term };
    this.#entries = [];
    this.#handed = meta.index;
    this.#durable = meta.index;
    this.#writes = [];
  }

  #check(before: { readonly index: number; readonly term: number }, entries: readonly Entry[]): void {
    let previous = before;
    for (const entry of entries) {
      const last = previous;
      invariant(entry.index === last.index + 1 && entry.term >= last.term, () => {
        return `entry ${entry.index} of term ${entry.term} follows ${last.index} of term ${last.term}`;
      });
      previous = entry;
    }
  }
}
