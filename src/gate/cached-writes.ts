/**
 * On the primary, this lets the secondary keep the writes of one connection in its cache, and decides when it must sync
 * them (docs/internals/mirror.md, "Cached writes"). A write is marked as cacheable only after its range was recorded.
 * The record is removed only when a sync that was sent after the write has succeeded on the same connection.
 */
import { type Message, Taps } from '../drivers/mirror/gate/message-tap.ts';
import { cached_flag, command, ping_flag, requestHeader } from '../drivers/mirror/gate/nbd-wire.ts';
import type { Env } from '../runtime/env.ts';
import { gate_limits } from './limits.ts';
import type { UnsyncedRanges } from './unsynced-ranges.ts';

export interface CachedWritesParts {
  readonly env: Pick<Env, 'after' | 'now_ms'>;
  readonly unsynced: UnsyncedRanges;
  mayCache(): boolean;
  isFlushWaiting(): boolean;
  hasRequests(): boolean;
  /** Sends the requests that were inserted. */
  send(): void;
  onSyncSent(): void;
  onSynced(): void;
  /** A sync is slow, but the secondary is alive, and the amount of data explains the delay. */
  onSyncBusy(): void;
}

/** QEMU derives its handles from addresses or counts them from 1, so it never uses these. */
const sync_handle = 0xffff_ffff_ffff_ffffn;
const ping_handle = sync_handle - 1n;

/** If a guest flushes after at most this many writes, it is expected to do the same again. */
const max_predicted_writes = 8;
const pause_ms = 1;
const ping_interval_ms = 200;
/** A spinning disk needs at most this long for a write at another position, and writes at least this fast. */
const seek_ms = 10;
const slow_bytes_per_ms = 20_000;

export class CachedWrites extends Taps {
  readonly #parts: CachedWritesParts;
  /** Until this time, the running sync is not taken for a hung disk. It is null while none is running. */
  #sync_due_ms: number | null = null;
  #writes_since_flush = 0;
  #writes_before_flush = 0;
  #cancelPause: (() => void) | null = null;
  #cancelPing: (() => void) | null = null;

  constructor(parts: CachedWritesParts) {
    super();
    this.#parts = parts;
  }

  /** The guest has flushed. */
  flushed(): void {
    // QEMU sends each flush twice.
    if (this.#writes_since_flush > 0) this.#writes_before_flush = this.#writes_since_flush;
    this.#writes_since_flush = 0;
    this.#plan();
    this.#parts.send();
  }

  stop(): void {
    this.#cancelPause?.();
    this.#cancelPing?.();
  }

  protected take(type: number, flags: number, length: number, bytes: Buffer, at: number): Message | null {
    const { unsynced, mayCache } = this.#parts;
    if (type !== command.write || flags !== 0 || length === 0 || !mayCache()) return null;
    // A write that is not marked is synced at once, which slows the guest down until there is room again.
    if (!unsynced.add(Number(bytes.readBigUInt64BE(at + 16)), length)) return null;
    bytes.writeUInt16BE(cached_flag, at + 4);
    this.#writes_since_flush += 1;
    this.#plan();
    return null;
  }

  /**
   * QEMU syncs its own replica before it sends a flush. To let both hosts sync at the same time, the secondary begins
   * when a flush is expected, or when the writes pause.
   */
  #plan(): void {
    const { unsynced, isFlushWaiting } = this.#parts;
    if (this.#sync_due_ms !== null || unsynced.ranges.length === 0) return;
    const writes = this.#writes_since_flush;
    const is_expected = writes === this.#writes_before_flush && writes <= max_predicted_writes;
    const is_half_full =
      2 * unsynced.ranges.length >= gate_limits.max_unsynced_writes ||
      2 * unsynced.bytes >= gate_limits.max_unsynced_bytes;
    if (isFlushWaiting() || is_expected || is_half_full) this.#sync();
    else this.#awaitPause();
  }

  #awaitPause(): void {
    if (this.#cancelPause !== null) return;
    const { env, unsynced, hasRequests, send } = this.#parts;
    const { added } = unsynced;
    this.#cancelPause = env.after(pause_ms, () => {
      this.#cancelPause = null;
      if (this.#sync_due_ms !== null || unsynced.ranges.length === 0) return;
      if (unsynced.added > added || hasRequests()) return this.#awaitPause();
      this.#sync();
      send();
    });
  }

  #sync(): void {
    const { env, unsynced, onSyncSent, onSynced } = this.#parts;
    const count = unsynced.ranges.length;
    this.#sync_due_ms = env.now_ms() + count * seek_ms + unsynced.bytes / slow_bytes_per_ms;
    this.#ask(sync_handle, cached_flag, () => {
      this.#sync_due_ms = null;
      unsynced.remove(count);
      onSynced();
      this.#plan();
    });
    onSyncSent();
    this.#pingSoon();
  }

  #pingSoon(): void {
    const { env, send, onSyncBusy } = this.#parts;
    const isExplained = (): boolean => this.#sync_due_ms !== null && env.now_ms() < this.#sync_due_ms;
    this.#cancelPing ??= env.after(ping_interval_ms, () => {
      this.#cancelPing = null;
      if (!isExplained()) return;
      this.#pingSoon();
      if (this.expected.has(ping_handle)) return;
      this.#ask(ping_handle, ping_flag, () => isExplained() && onSyncBusy());
      send();
    });
  }

  /** A reply with an error is passed on to the `TransmissionGuard`, which ends the connection. */
  #ask(handle: bigint, flags: number, onSuccess: () => void): void {
    this.requests.insert(requestHeader(command.flush, flags, handle, 0, 0));
    this.expected.set(handle, { data_bytes: 0, consume: onSuccess });
  }
}
