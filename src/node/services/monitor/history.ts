/**
 * Stores the usage history of a host and its guests in ring buffers: the last hour in steps of 15 seconds,
 * and the last day in steps of 2 minutes. Each host or guest (a subject) takes about 64 kB. Pure.
 */
import { rounded } from './rates.ts';
import { max_history_s, type Series } from './usage-types.ts';

export const fine_step_s = 15;
const fine_span_s = 3_600;
const coarse_step_s = 120;
/** A host that sees more guests than this in a day forgets those that left first. */
const max_subjects = 1_000;

/** The times of a history: `count` steps, of which the last ends at `end_s`. */
export interface Grid {
  readonly step_s: number;
  readonly end_s: number;
  readonly count: number;
}

/** The grid for the last `seconds`. It ends with the last step that has had a sample. */
export function gridOf(seconds: number, now_s: number): Grid {
  const step_s = seconds <= fine_span_s ? fine_step_s : coarse_step_s;
  // Go back one second, because taking the sample for a step needs a moment.
  const sampled_s = Math.floor((now_s - 1) / fine_step_s) * fine_step_s;
  return { step_s, end_s: Math.ceil(sampled_s / step_s) * step_s, count: Math.ceil(seconds / step_s) };
}

export const timesOf = ({ step_s, end_s, count }: Grid): readonly number[] =>
  Array.from({ length: count }, (_, at) => end_s - (count - 1 - at) * step_s);

type Figures = Readonly<Record<string, number | null>>;

/**
 * A ring buffer with one row for each time step. `steps` records which step each row holds, so that a row
 * left from an earlier cycle is recognized as stale.
 */
class Ring {
  readonly steps: Uint32Array;
  readonly values: Float32Array;
  readonly #step_s: number;
  readonly #names: readonly string[];
  /** For each column, how many samples the mean in the latest row has. */
  readonly #samples: Uint16Array;

  constructor(step_s: number, span_s: number, names: readonly string[]) {
    this.#step_s = step_s;
    this.#names = names;
    this.steps = new Uint32Array(span_s / step_s + 1);
    this.values = new Float32Array(this.steps.length * names.length);
    this.#samples = new Uint16Array(names.length);
  }

  add(time_s: number, figures: Figures): void {
    const step = Math.ceil(time_s / this.#step_s);
    const row = step % this.steps.length;
    const first = row * this.#names.length;
    if (this.steps[row] !== step) {
      this.steps[row] = step;
      this.values.fill(Number.NaN, first, first + this.#names.length);
      this.#samples.fill(0);
    }
    for (const [column, name] of this.#names.entries()) {
      const value = figures[name] ?? null;
      if (value === null) continue;
      const samples = ++this.#samples[column]!;
      const mean = samples === 1 ? value : this.values[first + column]!;
      this.values[first + column] = mean + (value - mean) / samples;
    }
  }

  read(grid: Grid): Series {
    const steps = timesOf(grid).map((time_s) => time_s / this.#step_s);
    const valueAt = (step: number, column: number): number | null => {
      const row = step % this.steps.length;
      const value = this.values[row * this.#names.length + column]!;
      return this.steps[row] === step && !Number.isNaN(value) ? rounded(value) : null;
    };
    return Object.fromEntries(
      this.#names.map((name, column) => [name, steps.map((step) => valueAt(step, column))]),
    );
  }
}

interface Subject {
  readonly names: readonly string[];
  readonly rings: readonly [fine: Ring, coarse: Ring];
  last_s: number;
}

/** A subject as it is kept in a file. `arrays` are the bytes of its rings. */
export interface SavedSubject {
  readonly uuid: string;
  readonly names: readonly string[];
  readonly last_s: number;
  readonly arrays: readonly Uint8Array[];
}

const arraysOf = ({ rings }: Subject): readonly Uint8Array[] =>
  rings.flatMap(({ steps, values }) => [new Uint8Array(steps.buffer), new Uint8Array(values.buffer)]);

function emptySubject(names: readonly string[], last_s: number): Subject {
  const fine = new Ring(fine_step_s, fine_span_s, names);
  return { names, last_s, rings: [fine, new Ring(coarse_step_s, max_history_s, names)] };
}

export class Histories {
  /** The subjects by UUID, with the most recently updated one last. */
  readonly #subjects = new Map<string, Subject>();
  /** When each subject was last updated or loaded, on the boot-time clock. */
  readonly #touched_ms = new WeakMap<Subject, number>();
  readonly #now_ms: (() => number) | undefined;

  /**
   * @param now_ms The boot-time clock. If it is given, a jump of the wall clock does not make subjects look
   * old.
   */
  constructor(now_ms?: () => number) {
    this.#now_ms = now_ms;
  }

  #keep(uuid: string, subject: Subject): void {
    this.#subjects.delete(uuid);
    this.#subjects.set(uuid, subject);
    if (this.#now_ms) this.#touched_ms.set(subject, this.#now_ms());
  }

  #isOld(subject: Subject, time_s: number): boolean {
    if (!this.#now_ms) return subject.last_s <= time_s - max_history_s;
    return this.#now_ms() - (this.#touched_ms.get(subject) ?? 0) >= max_history_s * 1000;
  }

  add(uuid: string, names: readonly string[], time_s: number, figures: Figures): void {
    const known = this.#subjects.get(uuid);
    // Start a new history if the names of the series differ, which happens if another release saved them.
    const subject = known && `${known.names}` === `${names}` ? known : emptySubject(names, time_s);
    subject.last_s = time_s;
    for (const ring of subject.rings) ring.add(time_s, figures);
    this.#keep(uuid, subject);
    for (const [key, other] of this.#subjects) {
      if (this.#subjects.size <= max_subjects && !this.#isOld(other, time_s)) break;
      this.#subjects.delete(key);
    }
  }

  /** Null if this host knows nothing about the subject. */
  read(uuid: string, grid: Grid): Series | null {
    return this.#subjects.get(uuid)?.rings[grid.step_s === fine_step_s ? 0 : 1].read(grid) ?? null;
  }

  /** The UUIDs of the subjects that have a sample at or after that time. */
  since(time_s: number): readonly string[] {
    return [...this.#subjects].flatMap(([uuid, { last_s }]) => (last_s >= time_s ? [uuid] : []));
  }

  save(): readonly SavedSubject[] {
    return [...this.#subjects].map(([uuid, subject]) => {
      return { uuid, names: subject.names, last_s: subject.last_s, arrays: arraysOf(subject) };
    });
  }

  /**
   * Loads saved subjects, replacing any existing history of them. Subjects whose ring buffers have another
   * size are skipped.
   */
  load(saved: readonly SavedSubject[]): void {
    for (const { uuid, names, last_s, arrays } of saved) {
      const subject = emptySubject(names, last_s);
      const own = arraysOf(subject);
      if (own.some(({ length }, at) => arrays[at]?.length !== length)) continue;
      for (const [at, array] of own.entries()) array.set(arrays[at]!);
      this.#keep(uuid, subject);
    }
  }
}

/**
 * Merges the series that several hosts have for one subject. Where more than one has a value, the first is
 * used.
 */
export function mergeSeries(names: readonly string[], count: number, parts: readonly Series[]): Series {
  const column = (name: string) =>
    Array.from({ length: count }, (_, at) =>
      parts.reduce<number | null>((found, part) => found ?? part[name]?.[at] ?? null, null),
    );
  return Object.fromEntries(names.map((name) => [name, column(name)]));
}
