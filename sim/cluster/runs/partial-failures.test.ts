/** Simulates every kind of partial host failure, with the disk templates `mirror` and DRBD. */
import { test } from 'node:test';
import { runPartialFailures } from './run-partial-failures.ts';

for (const seed of [1, 3])
  test(`guests work again after partial failures with seed ${seed}`, () =>
    runPartialFailures(seed, setImmediate));
