/**
 * Writes one segment file of the Raft log. The file has two copies of its header ("slots"), which hold the
 * term and the vote, followed by batches of entries. segment.ts describes the format. After a failed call,
 * the writer is in an unknown state, and may only be closed. Only a failed write of a record may be repeated,
 * through the `guard`.
 */

import { isDiskFull } from '../../errors/disk-full.ts';
import type { Entry, HardState, LogDisk, LogFile } from '../types.ts';
import { segmentName } from './log-recovery.ts';
import {
  type ChainPoint,
  encodeBatch,
  encodeSlot,
  records_offset,
  type Slot,
  slotOffset,
} from './segment.ts';
import { unguarded, type WriteGuard } from './write-guard.ts';

export class SegmentWriter {
  readonly number: number;
  readonly #file: LogFile;
  #slot: Slot;
  /** Which of the two slots was synced last. Only the other one may be overwritten. */
  #synced_at: 0 | 1;
  #end: number;
  /** The end of the preallocated space, which has been filled with zeros. See {@link append}. */
  #room_end: number;
  #point: ChainPoint;

  private constructor(file: LogFile, slot: Slot, synced_at: 0 | 1, end: number, point: ChainPoint) {
    this.number = slot.segment;
    this.#file = file;
    this.#slot = slot;
    this.#synced_at = synced_at;
    this.#end = end;
    this.#room_end = end;
    this.#point = point;
  }

  /** Creates a segment. Both its content and its directory entry are durable when this resolves. */
  static async create(
    disk: LogDisk,
    number: number,
    hard_state: HardState,
    base: ChainPoint,
    guard: WriteGuard = unguarded,
  ): Promise<SegmentWriter> {
    const { batch } = base;
    const end = records_offset;
    const slot: Slot = {
      segment: number,
      sequence: 2,
      hard_state,
      batch,
      durable_end: end,
      sealed: false,
      base,
    };
    const file = await guard(() => disk.open(segmentName(number)));
    try {
      await guard(async () => {
        await file.truncate(0);
        await file.write(slotOffset(0), encodeSlot(slot));
        // Write both slots, so that the term and the vote are stored twice from the start.
        await file.write(slotOffset(1), encodeSlot({ ...slot, sequence: 1 }));
        await file.truncate(end);
      });
      await file.sync();
      await disk.syncDirectory();
    } catch (error) {
      await file.close();
      throw error;
    }
    return new SegmentWriter(file, slot, 0, end, base);
  }

  /**
   * Reopens an existing segment for appending. It truncates a torn last write, and syncs the rest, because
   * the member relies on it from now on.
   */
  static async resume(
    disk: LogDisk,
    found: {
      readonly slot: Slot;
      readonly which: 0 | 1;
      readonly end: number;
      readonly point: ChainPoint;
      readonly torn_bytes: number;
    },
    hard_state: HardState,
  ): Promise<SegmentWriter> {
    const file = await disk.open(segmentName(found.slot.segment));
    const slot = { ...found.slot, hard_state };
    const writer = new SegmentWriter(file, slot, found.which, found.end, found.point);
    try {
      if (found.torn_bytes > 0) await file.truncate(found.end);
      // The data that was read may exist only in the page cache so far.
      await file.sync();
      await writer.markDurable(true);
    } catch (error) {
      await file.close();
      throw error;
    }
    return writer;
  }

  get hard_state(): HardState {
    return this.#slot.hard_state;
  }

  /**
   * Whether the file supports a write that is durable by itself. A batch can then be stored without writing
   * the slot and syncing the whole file.
   */
  get can_skip_slot(): boolean {
    return this.#file.writeDurable !== undefined;
  }

  /** Whether the last batch was written without the slot, and the slot has not been written since. */
  get slot_is_behind(): boolean {
    return this.#slot.batch < this.#point.batch;
  }

  /** Where the next batch will begin. */
  get end(): number {
    return this.#end;
  }

  get point(): ChainPoint {
    return this.#point;
  }

  /**
   * Writes one batch, which is durable when this resolves. The slot is written under the same sync, so its
   * `durable_end` covers only the earlier batches.
   * @param room_bytes how much space to preallocate after a batch that exceeds the preallocated space. It is
   * capped at the segment's size by then. A sync after a write into preallocated space needs only one disk
   * write, whereas growing the file also needs a metadata update.
   * @param slot_is_recent whether the slot was synced a moment ago. If so, a batch that fits into the
   * preallocated space and keeps the term and the vote is stored with one system call instead of three.
   */
  async append(
    entries: readonly Entry[],
    hard_state: HardState,
    guard: WriteGuard,
    room_bytes = 0,
    slot_is_recent = false,
  ): Promise<void> {
    const { bytes, end } = encodeBatch(entries, hard_state, this.#point, this.#end);
    const { term, vote } = this.hard_state;
    const fits = this.#end + bytes.length <= this.#room_end;
    const same_vote = hard_state.term === term && hard_state.vote === vote;
    if (slot_is_recent && fits && same_vote && this.can_skip_slot) {
      await guard(() => this.#file.writeDurable!(this.#end, bytes));
      this.#slot = { ...this.#slot, hard_state };
    } else {
      await guard(() => this.#file.write(this.#end, bytes));
      await this.#makeRoom(this.#end + bytes.length, room_bytes);
      await guard(() => this.#writeSlot({ hard_state, batch: end.batch, durable_end: this.#end }));
      await this.#sync();
    }
    this.#end += bytes.length;
    this.#point = end;
  }

  /**
   * Records in the slot that everything written so far is durable, so that later damage to the last batch can
   * be distinguished from a torn write. Without `sync`, the slot reaches the disk some time later, which is
   * sufficient.
   */
  async markDurable(sync: boolean): Promise<void> {
    await this.#writeSlot({ batch: this.#point.batch, durable_end: this.#end });
    if (sync) await this.#sync();
  }

  /** Records that the next segment exists, and releases the unused preallocated space. */
  async seal(): Promise<void> {
    if (this.#room_end > this.#end) await this.#file.truncate(this.#end);
    await this.#writeSlot({ batch: this.#point.batch, durable_end: this.#end, sealed: true });
    await this.#sync();
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  /**
   * Preallocates zeros after `end`, if `end` is beyond the preallocated space. A full disk is not an error
   * here, because the batch itself has already been written.
   */
  async #makeRoom(end: number, room_bytes: number): Promise<void> {
    if (end <= this.#room_end) return;
    this.#room_end = end;
    const size = Math.min(room_bytes, end);
    if (size === 0) return;
    try {
      await this.#file.write(end, new Uint8Array(size));
      this.#room_end = end + size;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
  }

  async #writeSlot(change: Partial<Slot>): Promise<void> {
    const slot = { ...this.#slot, ...change, sequence: this.#slot.sequence + 1 };
    await this.#file.write(slotOffset(this.#synced_at === 0 ? 1 : 0), encodeSlot(slot));
    this.#slot = slot;
  }

  async #sync(): Promise<void> {
    await this.#file.sync();
    this.#synced_at = this.#synced_at === 0 ? 1 : 0;
  }
}
