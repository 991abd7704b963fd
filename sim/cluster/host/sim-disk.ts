/**
 * The disk that holds a simulated host's Raft log. At a power cut it randomly loses what a real disk may
 * lose: directory changes since the last `syncDirectory`, and writes since the last `sync`, which may also be
 * torn. Contents are stored in pages, and pages of zeros are omitted. Each host has a large file of zeros
 * that reserves space for the log, and hundreds of hosts must fit into memory.
 */
import { diskError } from '../../../src/consensus/testing/memory-disk.ts';
import type { LogDisk, LogFile } from '../../../src/consensus/types.ts';

const page_bytes = 4096;
/** The unit of atomic writes: a sector is written completely or not at all. */
const sector_bytes = 512;
/** A shared buffer of zeros. It is longer than one write to the reserve file. */
const zeros = Buffer.alloc(256 * page_bytes);

/** Simulates the latency of a disk operation, and may throw a disk error. */
export type DiskGate = (act: 'read' | 'write' | 'sync') => Promise<void> | undefined;

type Pending =
  | { readonly type: 'write'; readonly offset: number; readonly bytes: Uint8Array }
  | { readonly type: 'truncate'; readonly size: number };

interface Applied {
  readonly change: Pending;
  /** The functions that undo the change, newest last. */
  readonly undo: (() => void)[];
}

class Inode {
  size = 0;
  readonly pages = new Map<number, Uint8Array>();
  /** The changes that are not synced, oldest first. A power cut undoes them. */
  #unsynced: Applied[] = [];

  get unsynced(): number {
    return this.#unsynced.length;
  }

  apply(change: Pending): void {
    const undo: (() => void)[] = [];
    this.#unsynced.push({ change, undo });
    if (change.type === 'write') this.#write(change.offset, change.bytes, undo);
    else this.#truncate(change.size, undo);
  }

  /** Marks the oldest `count` changes as durable. */
  synced(count: number): void {
    this.#unsynced = this.#unsynced.slice(count);
  }

  /**
   * Reverts to the synced content, and then reapplies the share of each later change that `keep` returns: 0
   * is nothing, 1 is all, and a value in between is a torn write.
   */
  crash(keep: () => number): void {
    const lost = this.#unsynced;
    // Start a new list, because `apply` records each reapplied change, and the loop below must not see it
    // again.
    this.#unsynced = [];
    for (const { undo } of lost.toReversed()) for (const back of undo.toReversed()) back();
    for (const { change } of lost) {
      const share = keep();
      if (share <= 0) continue;
      if (change.type === 'truncate') this.apply(change);
      else {
        this.apply({ ...change, bytes: change.bytes.subarray(0, tornAt(change, share)) });
      }
    }
    this.#unsynced = [];
  }

  /** Flips one bit in a page. Only non-zero bytes are chosen, because blank sectors hold no data. */
  flip(page: number, at: number): void {
    const before = this.pages.get(page);
    if (before === undefined) return;
    const filled = [...before.keys()].filter((index) => before[index] !== 0);
    const index = filled[Math.floor(at * filled.length)] ?? 0;
    const next = before.slice();
    next[index] = next[index]! ^ (1 << (Math.floor(at * 8_191) % 8));
    this.pages.set(page, next);
  }

  /** Returns a copy of the file in which all bytes are durable. */
  copy(): Inode {
    const copy = new Inode();
    copy.size = this.size;
    for (const [page, bytes] of this.pages) copy.pages.set(page, bytes.slice());
    return copy;
  }

  read(): Uint8Array {
    const all = new Uint8Array(this.size);
    for (const [page, bytes] of this.pages) {
      const at = page * page_bytes;
      if (at < this.size) all.set(bytes.subarray(0, this.size - at), at);
    }
    return all;
  }

  #write(offset: number, bytes: Uint8Array, undo: (() => void)[]): void {
    const size_before = this.size;
    for (let done = 0; done < bytes.length;) {
      const page = Math.floor((offset + done) / page_bytes);
      const from = offset + done - page * page_bytes;
      const part = bytes.subarray(done, done + page_bytes - from);
      done += part.length;
      const before = this.pages.get(page);
      if (before === undefined && zeros.subarray(0, part.length).equals(part)) continue;
      const next = before ?? new Uint8Array(page_bytes);
      const old = before?.slice(from, from + part.length);
      // The undo restores this page object, because a later change may have replaced it with another.
      undo.push(() => {
        if (old !== undefined) next.set(old, from);
        this.#put(page, before);
      });
      next.set(part, from);
      this.pages.set(page, next);
    }
    this.size = Math.max(this.size, offset + bytes.length);
    undo.push(() => {
      this.size = size_before;
    });
  }

  #truncate(size: number, undo: (() => void)[]): void {
    const size_before = this.size;
    const first_gone = Math.ceil(size / page_bytes);
    for (const [page, bytes] of [...this.pages]) {
      const tail = size - page * page_bytes;
      if (tail >= page_bytes) continue;
      undo.push(() => this.#put(page, bytes));
      if (page >= first_gone) this.pages.delete(page);
      else {
        const next = bytes.slice();
        next.fill(0, tail);
        this.pages.set(page, next);
      }
    }
    this.size = size;
    undo.push(() => {
      this.size = size_before;
    });
  }

  #put(page: number, bytes: Uint8Array | undefined): void {
    if (bytes === undefined) this.pages.delete(page);
    else this.pages.set(page, bytes);
  }
}

/** The stored contents of the disk. `open` returns the view that one agent process has of it. */
export class SimDisk {
  #durable_names = new Map<string, Inode>();
  #names = new Map<string, Inode>();
  /** An injected fault: reads, writes and syncs fail while this is set. */
  broken = false;
  /** Whether that fault has hit the process that has the disk open. */
  has_failed = false;
  /** An injected fault: the maximum total size of all files. Null if there is no limit. */
  room_bytes: number | null = null;

  /** The total size of all files. */
  get used_bytes(): number {
    let used = 0;
    for (const inode of this.#names.values()) used += inode.size;
    return used;
  }

  #checkSpace(name: string, bytes: number): void {
    if (this.room_bytes !== null && bytes > 0 && this.used_bytes + bytes > this.room_bytes)
      throw diskError('ENOSPC', name);
  }

  wipe(): void {
    this.#names = new Map();
    this.#durable_names = new Map();
  }

  /** Takes the files of another disk as they are now, like a snapshot of a file system. */
  copyFrom(other: SimDisk): void {
    this.#names = new Map([...other.#names].map(([name, inode]) => [name, inode.copy()]));
    this.#durable_names = new Map(this.#names);
  }

  /**
   * Simulates a power cut, which loses some of the unsynced changes.
   * @param keep Returns the share, from 0 to 1, of an unsynced change that has reached the disk.
   */
  powerCut(keep: () => number): void {
    const names = new Map(this.#durable_names);
    // Directory changes reach the disk in order (a journal), so that only the last ones can be lost.
    if (keep() >= 0.5) for (const [name, inode] of this.#names) names.set(name, inode);
    for (const inode of new Set([...names.values(), ...this.#names.values()])) inode.crash(keep);
    this.#names = names;
    this.#durable_names = new Map(names);
  }

  /**
   * Flips one bit of the written data. `at` is its relative position, from 0 to 1. Returns the name of the
   * file, or null if nothing has been written.
   */
  rot(at: number): string | null {
    const written = [...this.#names]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([name, inode]) =>
        [...inode.pages.keys()].sort((a, b) => a - b).map((page) => ({ name, inode, page })),
      );
    const place = at * written.length;
    const found = written[Math.floor(place)];
    if (found === undefined) return null;
    found.inode.flip(found.page, place % 1);
    return found.name;
  }

  open(given: DiskGate): LogDisk {
    this.has_failed = false;
    const gate: DiskGate = async (act) => {
      await given(act);
      this.has_failed ||= this.broken;
      if (this.broken) throw diskError('EIO', act);
    };
    const find = (name: string) => {
      const inode = this.#names.get(name);
      if (inode === undefined) throw diskError('ENOENT', name);
      return inode;
    };
    return {
      list: async () => {
        await gate('read');
        return [...this.#names.keys()].sort();
      },
      read: async (name) => {
        await gate('read');
        return find(name).read();
      },
      open: async (name) => {
        await gate('write');
        const inode = this.#names.get(name) ?? new Inode();
        this.#names.set(name, inode);
        return file(inode, gate, (bytes) => this.#checkSpace(name, bytes));
      },
      rename: async (from, to) => {
        await gate('write');
        this.#names.set(to, find(from));
        this.#names.delete(from);
      },
      remove: async (name) => {
        await gate('write');
        find(name);
        this.#names.delete(name);
      },
      syncDirectory: async () => {
        await gate('sync');
        this.#durable_names = new Map(this.#names);
      },
    };
  }
}

/**
 * Copies bytes that the caller may overwrite later. Zeros are shared instead, because each host's reserve
 * file would otherwise use its full size in memory.
 */
function copyOf(bytes: Uint8Array): Uint8Array {
  const same = zeros.subarray(0, bytes.length);
  return same.equals(bytes) ? same : bytes.slice();
}

function file(inode: Inode, gate: DiskGate, checkSpace: (bytes: number) => void): LogFile {
  return {
    async write(offset, bytes) {
      const copy = copyOf(bytes);
      await gate('write');
      checkSpace(Math.max(0, offset + copy.length - inode.size));
      inode.apply({ type: 'write', offset, bytes: copy });
    },
    async truncate(size) {
      await gate('write');
      inode.apply({ type: 'truncate', size });
    },
    async sync() {
      // Writes that happen during the sync are not guaranteed to be part of it.
      const count = inode.unsynced;
      await gate('sync');
      inode.synced(count);
    },
    async close() {
      await gate('write');
    },
  };
}

/**
 * Returns how many bytes of a write reach the disk at a power cut. Only whole sectors do, and the last ones
 * may be missing.
 */
function tornAt({ offset, bytes }: Extract<Pending, { type: 'write' }>, share: number): number {
  if (share >= 1) return bytes.length;
  const end = offset + Math.ceil(bytes.length * share);
  return Math.max(0, Math.min(bytes.length, end - (end % sector_bytes) - offset));
}
