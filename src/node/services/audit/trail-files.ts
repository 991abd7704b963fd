/**
 * This host's copy of the audit trail on disk. Each file is a set of records, one on each line, preceded by
 * its checksum. Adding a record twice has no effect, and a damaged line counts as missing, so other nodes can
 * repair the copy by sending theirs. Only one file system call runs at a time, so a hung disk occupies only
 * one thread.
 */

import { appendFile, mkdir, open, readdir, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { createQueue } from '../../../runtime/turns.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { FileAges } from '../../base/store/file-ages.ts';
import { unlessGone } from '../../base/store/job-archive.ts';
import { type AuditFilter, type AuditRecord, matches, newest, shortHash } from './record.ts';
import {
  budgetOf,
  day_s,
  type FileSummary,
  file_pattern,
  fileOf,
  holdsRefusals,
  keptFiles,
  type Retention,
  startOf,
} from './retention.ts';

/** The size of one read. It must exceed the longest record. */
const piece_bytes = 256 * 1024;
const max_waiting = 256;
/** The trail is not written if less than this is free. That space is reserved for the Raft log. */
const default_spare_bytes = 256 * bytes_per_mib;

function lineOf(record: AuditRecord): string {
  const json = JSON.stringify(record);
  // The line break comes first, so that it terminates a previous line that a crash has left incomplete.
  return `\n${shortHash(json)} ${json}`;
}

/** Returns a function that runs tasks one after another. */
function boundedQueue(): <T>(task: () => Promise<T>) => Promise<T> {
  const queue = createQueue();
  return (task) =>
    queue.size() >= max_waiting ? Promise.reject(new Error('the disk is too slow')) : queue.take(task);
}

export class TrailFiles {
  readonly #dir: string;
  readonly #retention: () => Retention;
  readonly #spare_bytes: number;
  readonly #io = boundedQueue();
  readonly #writes = boundedQueue();
  readonly #digests = new Map<string, { readonly version: string; readonly digest: string }>();
  /** Caches the record IDs of the last written file of each type. The key is true for refusals. */
  readonly #known = new Map<boolean, { readonly version: string; readonly ids: Set<string> }>();

  constructor(dir: string, retention: () => Retention, spare_bytes: number = default_spare_bytes) {
    this.#dir = dir;
    this.#retention = retention;
    this.#spare_bytes = spare_bytes;
  }

  /** Returns the names of the files, newest first. */
  async #files(): Promise<readonly string[]> {
    const names = (await this.#io(() => unlessGone(readdir(this.#dir)))) ?? [];
    return names
      .filter((name) => file_pattern.test(name))
      .sort()
      .reverse();
  }

  async #stat(file: string): Promise<{ bytes: number; version: string }> {
    const found = await this.#io(() => unlessGone(stat(join(this.#dir, file))));
    return { bytes: found?.size ?? 0, version: `${file} ${found?.size} ${found?.mtimeMs}` };
  }

  async #readPiece(file: string, position: number): Promise<Buffer> {
    const handle = await unlessGone(open(join(this.#dir, file)));
    if (handle === null) return Buffer.alloc(0);
    const { buffer, bytesRead } = await handle
      .read({ buffer: Buffer.allocUnsafe(piece_bytes), position })
      .finally(() => handle.close());
    return buffer.subarray(0, bytesRead);
  }

  /** Yields the intact records of a file, a few hundred at a time. */
  async *pieces(file: string): AsyncGenerator<readonly AuditRecord[]> {
    for (let position = 0, more = true; more;) {
      const piece = await this.#io(() => this.#readPiece(file, position));
      more = piece.length === piece_bytes;
      const end = (more && piece.lastIndexOf('\n') + 1) || piece.length;
      position += end;
      yield piece
        .toString('utf8', 0, end)
        .split('\n')
        .flatMap((line) => {
          const json = line.slice(line.indexOf(' ') + 1);
          return line.startsWith(shortHash(json)) ? [JSON.parse(json) as AuditRecord] : [];
        });
    }
  }

  async #idsIn(file: string): Promise<Set<string>> {
    const ids = new Set<string>();
    for await (const records of this.pieces(file)) for (const { id } of records) ids.add(id);
    return ids;
  }

  async #append(file: string, records: readonly AuditRecord[]): Promise<readonly AuditRecord[]> {
    const { bytes, version } = await this.#stat(file);
    const known = this.#known.get(holdsRefusals(file));
    const ids = known?.version === version ? known.ids : await this.#idsIn(file);
    const added = newest(records, Infinity)
      .filter(({ id }) => !ids.has(id))
      .reverse();
    const text = added.map(lineOf).join('');
    if (bytes + Buffer.byteLength(text) > budgetOf(file, this.#retention()) && text !== '') {
      // Drop excess refusals silently, because an error would block the copying of the other records.
      if (holdsRefusals(file)) return [];
      throw new Error('the records of one day exceed the cluster parameter audit_size');
    }
    // Job records and refusals are not synced to disk. Jobs are already safe in the Raft log, whose own syncs
    // should not have to wait.
    const flush = added.some(({ kind }) => kind !== 'job' && kind !== 'refusal');
    if (text !== '') await this.#io(() => this.#write(file, text, flush));
    for (const { id } of added) ids.add(id);
    this.#known.set(holdsRefusals(file), { ids, version: (await this.#stat(file)).version });
    return added;
  }

  async #write(file: string, text: string, flush: boolean): Promise<void> {
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    const { bavail, bsize } = await statfs(this.#dir);
    if (bavail * bsize < this.#spare_bytes)
      throw new Error(`less than ${this.#spare_bytes / bytes_per_mib} MiB are free`);
    await appendFile(join(this.#dir, file), text, { mode: 0o600, flush });
  }

  /** Stores the records, and returns those that were new. */
  add(records: readonly AuditRecord[]): Promise<readonly AuditRecord[]> {
    return this.#writes(async () => {
      const added: AuditRecord[] = [];
      for (const [file, group] of Map.groupBy(records, fileOf))
        added.push(...(await this.#append(file, group)));
      return added;
    });
  }

  /** The newest records that match, with the newest first. */
  async read(filter: AuditFilter, signal: AbortSignal): Promise<readonly AuditRecord[]> {
    const { since = 0, until = Infinity, cursor, kind, limit } = filter;
    const latest_s = Math.min(until, cursor ? Number.parseInt(cursor, 10) / 1000 : Infinity);
    let found: readonly AuditRecord[] = [];
    for (const file of await this.#files()) {
      if (startOf(file) + day_s <= (found[limit - 1]?.time ?? since)) break;
      if (startOf(file) > latest_s || (kind && holdsRefusals(file) !== (kind === 'refusal'))) continue;
      for await (const records of this.pieces(file)) {
        signal.throwIfAborted();
        found = newest([...found, ...records.filter((record) => matches(record, filter))], limit);
      }
    }
    return found;
  }

  /**
   * Returns the size and digest of each file. It reads only the files that have changed since the last call.
   */
  async summaries(): Promise<readonly FileSummary[]> {
    const summaries: FileSummary[] = [];
    for (const file of await this.#files()) {
      const { bytes, version } = await this.#stat(file);
      let known = this.#digests.get(file);
      if (known?.version !== version) {
        let sum = 0n;
        for await (const records of this.pieces(file)) for (const { id } of records) sum += BigInt(`0x${id}`);
        known = { version, digest: sum.toString(16) };
        this.#digests.set(file, known);
      }
      summaries.push({ file, bytes, digest: known.digest });
    }
    return summaries;
  }

  /**
   * Deletes the files that are too old or exceed the size limit.
   * @param confirm Must resolve before anything is deleted.
   */
  async prune(now_s: number, confirm: () => Promise<void>, countAges?: FileAges): Promise<void> {
    const sizes = new Map<string, number>();
    for (const file of await this.#files()) sizes.set(file, (await this.#stat(file)).bytes);
    const ageOf = countAges && (await this.#io(() => countAges(sizes)));
    if (keptFiles(sizes, this.#retention(), now_s, ageOf).length === sizes.size) return;
    await confirm();
    for (const file of keptFiles(sizes, this.#retention(), now_s, ageOf)) sizes.delete(file);
    for (const file of sizes.keys()) {
      await this.#io(() => rm(join(this.#dir, file), { force: true }));
      this.#digests.delete(file);
    }
  }
}
