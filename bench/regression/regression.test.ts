import assert from 'node:assert/strict';
import { test } from 'node:test';
import { packageRoot } from '../../cli/lab/host.ts';
import type { BenchContext } from '../figure.ts';
import { headline_figures } from '../headline.ts';
import { alternate } from './alternate.ts';
import { type Benchmark, benchmarks, loadFigure, measureHeadline, rowsOf } from './benchmarks.ts';
import { type Comparison, compare, comparisonTable, type Sample } from './compare.ts';

const named = (name: string): Benchmark => benchmarks.find((one) => one.name === name)!;
const [time, rate] = [named('repair-fast'), named('mirror')];
const sample = (of: Benchmark, values: readonly number[]): Sample => ({
  name: rowsOf(of)[0]!.own,
  unit: 'count',
  values,
});
const compared = (of: Benchmark, before: readonly number[], now: readonly number[]): Comparison =>
  compare(rowsOf(of)[0]!, { release: [sample(of, before)], checkout: [sample(of, now)] });

test('a median is flagged if a time has risen or a rate has fallen by 15 %', () => {
  for (const [of, before, now, result] of [
    [time, [100], [114.9], 'ok'],
    [time, [100], [115], 'WORSE'],
    [time, [100], [50], 'ok'],
    [time, [100], [99, 900, 101], 'ok'],
    [time, [0], [0], 'ok'],
    [time, [0], [1], 'WORSE'],
    [rate, [100], [85.1], 'ok'],
    [rate, [100], [85], 'WORSE'],
    [rate, [100], [200], 'ok'],
    [time, [], [100], 'NOT MEASURED'],
    [time, [100], [], 'NOT MEASURED'],
    [time, [100], [Number.NaN], 'NOT MEASURED'],
  ] as const)
    assert.equal(compared(of, before, now).result, result, `${of.name}: from ${before} to ${now}`);
  assert.match(comparisonTable('abc', [compared(time, [100], [120])])[1]!, / 100 +120 +\+20\.0 % +WORSE$/);
});

/**
 * Runs the comparison with fake measurements. Each run takes one second and returns the next of `values`,
 * where null stands for a failed run.
 */
async function scripted(seconds: number, values: readonly (number | null)[]): Promise<readonly string[]> {
  const runs: string[] = [];
  const comparisons = await alternate([time, rate], {
    remainingMs: () => 1000 * (seconds - runs.length),
    async measure(of, version) {
      const value = values[runs.push(version) - 1] ?? null;
      return value === null ? [] : [sample(of, [value])];
    },
  });
  return [runs.join(' '), ...comparisons.map(({ result }) => result)];
}

test('only flagged benchmarks are repeated, in the other order and while time remains', async () => {
  const once = 'release checkout release checkout';
  const thrice = `${once} checkout release release checkout`;
  assert.deepEqual(await scripted(60, [10, 12, 5, 5, 10, 10]), [`${once} checkout release`, 'ok', 'ok']);
  assert.deepEqual(await scripted(60, [10, 12, 5, 5, 12, 10, 10, 12]), [thrice, 'WORSE', 'ok']);
  assert.deepEqual(await scripted(60, [10, 12, 5, 5, null, 99, 99, null]), [thrice, 'WORSE', 'ok']);
  assert.deepEqual(await scripted(5, [10, 12, 5, 5]), [once, 'WORSE', 'ok']);
  assert.deepEqual(await scripted(2, [10, 10]), ['release checkout', 'ok', 'NOT MEASURED']);
});

test('a benchmark ends after its headline figures, and its own errors are passed on', async () => {
  const measurement = { ...sample(time, [1]), load1: [0, 0], goal: null, note: '' } as const;
  async function run({ emit }: BenchContext): Promise<void> {
    emit(measurement);
    throw new Error('the peer was started');
  }
  const { signal } = new AbortController();
  assert.deepEqual(await measureHeadline({ run }, time, signal), [measurement]);
  await assert.rejects(measureHeadline({ run }, rate, signal), /the peer was started/);
});

test('every headline benchmark has a short form', async () => {
  const figures = await Promise.all(benchmarks.map((one) => loadFigure(packageRoot(), one)));
  assert.deepEqual(
    figures.map(({ name }) => name),
    headline_figures,
  );
});
