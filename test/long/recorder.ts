/**
 * Reads the serial logs of record guests (record-guest.ts) on all hosts at once, and checks their output. It
 * keeps reading a log even after its host has deleted it. No acknowledged record may be lost or acknowledged
 * twice, wherever the guest continues. Either would show as a repeated record number.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { imageNames } from '../cluster/image-names.ts';

const poll_ms = 25;
const chunk_bytes = 65_536;

/** The serial log of a guest on one host, from its creation until that host deletes it. */
interface Line {
  readonly source: string;
  readonly inode: number;
  readonly file: number;
  offset: number;
  rest: string;
  /** The last record number in this log, or null if there is none yet. */
  last: number | null;
}

interface Said {
  readonly line: Line;
  readonly word: string;
  readonly n: number;
}

/** Checks the output of one guest across all hosts, and collects violations in `breaches`. */
export class Judge {
  readonly breaches: string[] = [];
  /** The highest acknowledged record, and the host that acknowledged it. */
  acknowledged = 0;
  by = 'nobody';
  /**
   * The number of stale acknowledgements from a copy of the guest whose whole host was frozen while another
   * copy was started. This is tolerated only on shared disks (see docs/internals/fencing.md).
   */
  late = 0;
  errors = 0;
  /** How often the guest has booted. */
  starts = 0;
  /** The hosts whose stale acknowledgements count as `late` instead of as violations. */
  readonly excused = new Set<string>();

  hear(source: string, word: string, n: number, last: number | null): void {
    if (word === 'E') {
      this.errors += 1;
    } else if (word === 'F') {
      this.starts += 1;
      if (n < this.acknowledged)
        this.#breach(`${source} begins after record ${n}: record ${this.acknowledged} is lost`);
    } else if (n <= this.acknowledged) {
      if (this.excused.has(source)) this.late += 1;
      else this.#breach(`${source} acknowledges record ${n} again`);
    } else {
      // A gap in this log is allowed if the record follows the highest acknowledged one. A migrated guest may
      // continue in the log of an earlier run on this host.
      if (last !== null && n !== last + 1 && n !== this.acknowledged + 1)
        this.#breach(`${source} acknowledges record ${n} after ${last}`);
      this.acknowledged = n;
      this.by = source;
    }
  }

  #breach(text: string): void {
    this.breaches.push(`${text} (the last was ${this.acknowledged}, by ${this.by})`);
  }
}

/**
 * Is called for each line of a guest as soon as it is read, with the host, the letter and the record number.
 */
export type OnSaid = (source: string, word: string, n: number) => void;

/** Follows the serial logs of one guest. */
export class Recorder {
  readonly judge = new Judge();
  /** When the last acknowledgement was read, by the wall clock. */
  acknowledged_at_ms = 0;
  readonly #paths: ReadonlyMap<string, string>;
  readonly #lines: Line[] = [];
  readonly #timer: NodeJS.Timeout;
  readonly #onSaid: OnSaid;

  /** @param paths For each host, the path that the guest's log has while the guest runs there. */
  constructor(paths: ReadonlyMap<string, string>, onSaid: OnSaid = () => undefined) {
    this.#paths = paths;
    this.#onSaid = onSaid;
    this.#timer = setInterval(() => this.look(), poll_ms);
  }

  look(): void {
    for (const [source, path] of this.#paths) this.#find(source, path);
    const said = this.#lines.map((line) => ({ line, lines: read(line) }));
    // The logs were read at the same moment, so order them by record number. The log with the lower numbers
    // was written first.
    said.sort((a, b) => (a.lines[0]?.n ?? 0) - (b.lines[0]?.n ?? 0));
    for (const { line, word, n } of said.flatMap(({ lines }) => lines)) {
      this.judge.hear(line.source, word, n, line.last);
      this.#onSaid(line.source, word, n);
      if (word === 'A') this.acknowledged_at_ms = Date.now();
      if (word !== 'E') line.last = n;
    }
  }

  #find(source: string, path: string): void {
    const inode = statSync(path, { throwIfNoEntry: false })?.ino;
    if (inode === undefined || this.#lines.some((line) => line.inode === inode && line.source === source))
      return;
    try {
      this.#lines.push({ source, inode, file: openSync(path, 'r'), offset: 0, rest: '', last: null });
    } catch (error) {
      // The log was removed between the stat and the open.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const { file } of this.#lines) closeSync(file);
    this.#lines.length = 0;
  }
}

function read(line: Line): readonly Said[] {
  const chunk = Buffer.alloc(chunk_bytes);
  for (;;) {
    const bytes = readSync(line.file, chunk, 0, chunk_bytes, line.offset);
    if (bytes === 0) break;
    line.offset += bytes;
    line.rest += chunk.toString('latin1', 0, bytes);
  }
  const end = line.rest.lastIndexOf('\n') + 1;
  const text = line.rest.slice(0, end);
  line.rest = line.rest.slice(end);
  return [...text.matchAll(/([FAE]) ([0-9a-f]{8})\n/g)].map(([, word = '', digits = '']) => ({
    line,
    word,
    n: Number.parseInt(digits, 16),
  }));
}

/** Returns the names of the image files in a directory, or none if the directory does not exist. */
export function namesIn(dir: string): readonly string[] {
  try {
    return imageNames(dir);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
