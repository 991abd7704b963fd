/**
 * Short forms of the headline benchmarks, for comparing two versions. Each version runs its own benchmark
 * code, which starts that version's agents.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Figure } from '../figure.ts';
import { type Row, rowsFor } from '../headline.ts';
import type { Sample } from './compare.ts';

export interface Benchmark {
  readonly name: string;
  /** The file in bench/ that exports the benchmark. */
  readonly file: string;
  readonly trials: number;
  /** If true, the benchmark mostly waits, so both versions can run it at the same time. */
  readonly mostly_waits?: true;
}

export const benchmarks: readonly Benchmark[] = [
  { name: 'idle', file: 'idle.ts', trials: 1 },
  { name: 'scale', file: 'scale.ts', trials: 3 },
  { name: 'failover-cut', file: 'failover-cut.ts', trials: 3 },
  { name: 'failover-kill', file: 'failover-kill.ts', trials: 3 },
  { name: 'consensus', file: 'consensus.ts', trials: 3 },
  { name: 'mirror', file: 'mirror.ts', trials: 5 },
  // This needs two trials, because the guest's host is the leader only in every second round.
  { name: 'repair-dead', file: 'repair.ts', trials: 2, mostly_waits: true },
  { name: 'repair-fast', file: 'repair.ts', trials: 1 },
];

const nodes = 8;
const guests = 3;

export const rowsOf = ({ name }: Benchmark): readonly Row[] =>
  rowsFor(nodes, [nodes]).filter(({ own }) => own.startsWith(`${name}/`));

export async function loadFigure(root: string, { name, file }: Benchmark): Promise<Figure> {
  const path = join(root, 'bench', file);
  const exported: Record<string, Figure | readonly Figure[]> = await import(pathToFileURL(path).href);
  const figure = Object.values(exported)
    .flat()
    .find((one) => one.name === name);
  if (figure === undefined) throw new Error(`${path} exports no benchmark "${name}"`);
  return figure;
}

/**
 * Runs the benchmark and aborts it as soon as it has reported its headline figures. Measuring the competing
 * products and the later phases would take most of its time.
 */
export async function measureHeadline(
  figure: Pick<Figure, 'run'>,
  benchmark: Benchmark,
  stop: AbortSignal,
): Promise<readonly Sample[]> {
  const missing = new Set(rowsOf(benchmark).map(({ own }) => own));
  const samples: Sample[] = [];
  const complete = new AbortController();
  const signal = AbortSignal.any([stop, complete.signal]);
  function emit(sample: Sample): void {
    if (missing.delete(sample.name)) samples.push(sample);
    if (missing.size === 0) complete.abort();
    // Throwing makes the benchmark remove its lab, as it does after any error.
    signal.throwIfAborted();
  }
  const { trials } = benchmark;
  try {
    await figure.run({ trials, quick: true, minutes: 1, nodes, guests, emit, say: () => undefined, signal });
  } catch (error) {
    if (error !== complete.signal.reason) throw error;
  }
  return samples;
}
