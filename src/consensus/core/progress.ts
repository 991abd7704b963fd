/**
 * What the leader, or a learner that relays entries, knows of one other member's log, and when it may send to
 * that member. `match` is the last index known to agree, and `next` is the next index to send. There are
 * three states:
 *
 * - `probe`: It is unknown where the logs agree. One append is sent, and the next waits for a reply to it or
 *   to a heartbeat.
 * - `replicate`: Appends are sent without waiting, up to a window of messages and bytes.
 * - `snapshot`: The member needs entries that the log no longer has. None is sent until the snapshot succeeds
 *   or fails.
 *
 * `match` is always below `next`. It only grows during this object's life, unless the member's storage is
 * found damaged. It is then reset, and is never used for a commit again.
 */
import { invariant } from '../invariant.ts';
import type { MemberId } from '../types.ts';

export interface Window {
  readonly max_inflight: number;
  readonly max_inflight_bytes: number;
}

/**
 * If the network reorders appends, rejections and acknowledgements alternate, and each such pair would cause
 * a whole window to be sent again. After this many rejections, appends go one at a time until the next
 * heartbeat is answered.
 */
const most_setbacks = 3;

export class Progress {
  readonly id: MemberId;
  readonly #window: Window;
  #state: 'probe' | 'replicate' | 'snapshot' = 'probe';
  #match = 0;
  #next: number;
  #probe_sent = false;
  #inflight: { readonly last: number; readonly bytes: number }[] = [];
  #inflight_bytes = 0;
  /**
   * How often a rejection has discarded the window of appends since the member last answered a heartbeat.
   * Only the leader resets it; a relay does not.
   */
  #setbacks = 0;
  #snapshot_index = 0;
  /**
   * The tick at which the member was reported to have accepted all chunks of the snapshot, or null until
   * then.
   */
  #snapshot_taken_at: number | null = null;
  /**
   * The highest commit index that has been sent to the member in an append or by `tellCommit`
   * (replication.ts). Regular heartbeats do not update it.
   */
  commit_sent = 0;
  /**
   * The member's last index as reported by a learner that used to relay entries to it. It is only displayed.
   */
  reported = 0;
  /**
   * The tick of the member's last reply to an append or heartbeat of this leader. Before the first reply, and
   * always on a relay, it is the tick given to the constructor.
   */
  heard_at: number;

  constructor(id: MemberId, next: number, now: number, window: Window) {
    this.id = id;
    this.#next = next;
    this.heard_at = now;
    this.#window = window;
  }

  get state(): 'probe' | 'replicate' | 'snapshot' {
    return this.#state;
  }

  get match(): number {
    return this.#match;
  }

  get next(): number {
    return this.#next;
  }

  get paused(): boolean {
    if (this.#state === 'snapshot') return true;
    if (this.#state === 'probe') return this.#probe_sent;
    if (this.#setbacks >= most_setbacks) return this.#inflight.length > 0;
    const { max_inflight, max_inflight_bytes } = this.#window;
    return this.#inflight.length >= max_inflight || this.#inflight_bytes >= max_inflight_bytes;
  }

  /** Records that an append with entries up to `last` was sent. For an empty append, `last` is `next - 1`. */
  sent(last: number, bytes: number, commit: number): void {
    this.commit_sent = Math.max(this.commit_sent, commit);
    if (this.#state === 'probe') {
      this.#probe_sent = true;
    } else if (last >= this.#next) {
      this.#inflight.push({ last, bytes });
      this.#inflight_bytes += bytes;
      this.#next = last + 1;
    }
  }

  /**
   * Records that the member has all entries up to `index`. Returns true if that raises `match` or ends a
   * probe.
   */
  acknowledged(index: number): boolean {
    const news = index > this.#match;
    if (news) {
      this.#match = index;
      this.#next = Math.max(this.#next, index + 1);
    }
    if (this.#state === 'probe' && index === this.#match) {
      this.#enter('replicate', this.#match + 1);
      return true;
    }
    while (this.#inflight[0] !== undefined && this.#inflight[0].last <= index) {
      this.#inflight_bytes -= this.#inflight.shift()!.bytes;
    }
    return news;
  }

  /**
   * Records that the member rejected the append that follows the index `rejected`. The logs may agree at
   * `agreement`. Returns false if the rejection is out of date.
   */
  rejected(rejected: number, agreement: number): boolean {
    if (this.#state === 'snapshot' || rejected <= this.#match) return false;
    if (this.#state === 'replicate') {
      this.#setbacks += 1;
      this.#enter('probe', this.#match + 1);
      return true;
    }
    if (rejected !== this.#next - 1) return false;
    this.#next = Math.max(Math.min(rejected, agreement + 1), this.#match + 1);
    this.#probe_sent = false;
    return true;
  }

  /**
   * Resets `match` and probes again, because the member's log was emptied after damage. A running snapshot
   * continues.
   */
  forget(): void {
    this.#match = 0;
    if (this.#state !== 'snapshot') this.#enter('probe', this.#next);
  }

  /**
   * Call it when the member answers a heartbeat. Unless the network reordered them, earlier appends have then
   * arrived or are lost, so another probe may go out.
   */
  resume(): void {
    this.#setbacks = 0;
    this.#probe_sent = false;
  }

  /** The connection came up or went down: what is in flight may be lost. */
  interrupted(): void {
    if (this.#state === 'replicate') this.#enter('probe', this.#match + 1);
    this.#probe_sent = false;
  }

  awaitSnapshot(index: number): void {
    this.#enter('snapshot', this.#next);
    this.#snapshot_index = index;
  }

  /** Records whether the member has accepted the snapshot. Returns false if no snapshot was being sent. */
  snapshotSent(ok: boolean, now: number): boolean {
    if (this.#state !== 'snapshot') return false;
    if (ok) {
      this.#snapshot_taken_at = now;
    } else {
      this.#enter('probe', this.#match + 1);
      // The retry waits until the member answers the next heartbeat.
      this.#probe_sent = true;
    }
    return true;
  }

  /**
   * Call it when an acknowledgement shows that the leader's log again has all the entries that the member
   * needs.
   */
  snapshotInstalled(): void {
    this.#enter('replicate', this.#match + 1);
  }

  /**
   * Returns to probing if the member accepted a snapshot but has not acknowledged it within `patience_ticks`.
   */
  tick(now: number, patience_ticks: number): void {
    if (this.#snapshot_taken_at !== null && now - this.#snapshot_taken_at > patience_ticks) {
      this.#enter('probe', Math.max(this.#match, this.#snapshot_index) + 1);
    }
  }

  #enter(state: 'probe' | 'replicate' | 'snapshot', next: number): void {
    invariant(next > this.#match, () => `next ${next} of member ${this.id} not beyond match ${this.#match}`);
    this.#state = state;
    this.#next = next;
    this.#probe_sent = false;
    this.#inflight = [];
    this.#inflight_bytes = 0;
    this.#snapshot_taken_at = null;
  }
}
