/** Runs benchmarks for two versions in turn, so that a change in the machine's speed affects both. */
import { type Benchmark, rowsOf } from './benchmarks.ts';
import { type Comparison, compare, type Sample, type Version } from './compare.ts';

const max_runs = 3;

export interface Runner {
  /** Resolves with no samples if the benchmark fails. */
  measure(benchmark: Benchmark, version: Version): Promise<readonly Sample[]>;
  remainingMs(): number;
}

async function measurePair(
  runner: Runner,
  benchmark: Benchmark,
  [first, second]: readonly [Version, Version],
): Promise<readonly (readonly Sample[])[]> {
  const begun = runner.measure(benchmark, first);
  if (!benchmark.mostly_waits) await begun;
  return Promise.all([begun, runner.measure(benchmark, second)]);
}

/**
 * Runs each benchmark once. Short runs are noisy, so those with a flagged figure are then repeated while time
 * remains.
 */
export async function alternate(
  benchmarks: readonly Benchmark[],
  runner: Runner,
): Promise<readonly Comparison[]> {
  const samples: Record<Version, Sample[]> = { release: [], checkout: [] };
  const took_ms = new Map<Benchmark, number>();
  const comparisonsOf = (benchmark: Benchmark): readonly Comparison[] =>
    rowsOf(benchmark).map((row) => compare(row, samples));
  for (let run = 0; run < max_runs; run++) {
    const order: readonly [Version, Version] =
      run % 2 === 0 ? ['release', 'checkout'] : ['checkout', 'release'];
    for (const benchmark of benchmarks) {
      const remaining_ms = runner.remainingMs();
      if (remaining_ms <= (took_ms.get(benchmark) ?? 0)) continue;
      if (comparisonsOf(benchmark).every(({ result }) => result === 'ok')) continue;
      const pair = await measurePair(runner, benchmark, order);
      took_ms.set(benchmark, remaining_ms - runner.remainingMs());
      // A run counts only together with the other version's run of the same minute.
      if (pair.some((found) => found.length === 0)) continue;
      for (const [at, version] of order.entries()) samples[version].push(...pair[at]!);
    }
  }
  return benchmarks.flatMap(comparisonsOf);
}
