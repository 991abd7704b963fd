/** Simulates every way of shutting hosts down, with the disk templates `mirror` and DRBD. */
import { test } from 'node:test';
import { runShutdowns } from './run-shutdowns.ts';

for (const seed of [1, 3])
  test(`planned shutdowns keep O16 and O25 to O27 with seed ${seed}`, () => runShutdowns(seed, setImmediate));
