/**
 * The outside recorder: reads what record guests (record-guest.ts) say on their serial lines, on every host
 * at once, also from logs whose host has removed them meanwhile, and judges it. No record that was
 * acknowledged may be lost and none acknowledged twice, wherever the guest goes on: either would show as a
 * number that is said again.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { imageNames } from '../cluster/image-names.ts';

const look_ms = 25;
const chunk_bytes = 65_536;

/** One serial log: a guest's on one host, until that removes it. */
interface Line {
  readonly source: string;
  readonly inode: number;
  readonly file: number;
  offset: number;
  rest: string;
  /** The last record that this copy has said. */
  last: number | null;
}

interface Said {
  readonly line: Line;
  readonly word: string;
  readonly n: number;
}

/** Judges what is said of one guest. */
export class Judge {
  readonly breaches: string[] = [];
  /** The highest record that was acknowledged, and by whom. */
  acknowledged = 0;
  by = 'nobody';
  /**
   * What a copy said that stood still as a whole while another was started: of shared disks only, see
   * docs/internals/fencing.md.
   */
  late = 0;
  errors = 0;
  /** How often it has booted. */
  starts = 0;
  /** Copies that may be late. */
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
      // A copy that was sent here may go on in the log of one that was here before.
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

/** What a guest said on a host, as soon as it was read. */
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

  /** @param paths by host: where its log is while the guest is there */
  constructor(paths: ReadonlyMap<string, string>, onSaid: OnSaid = () => undefined) {
    this.#paths = paths;
    this.#onSaid = onSaid;
    this.#timer = setInterval(() => this.look(), look_ms);
  }

  look(): void {
    for (const [source, path] of this.#paths) this.#find(source, path);
    const said = this.#lines.map((line) => ({ line, lines: read(line) }));
    // Read at the same moment, said one after the other: whoever has the lower numbers spoke first.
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
      // Removed between the two looks.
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

/** Names in a directory that may not be there. */
export function namesIn(dir: string): readonly string[] {
  try {
    return imageNames(dir);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
