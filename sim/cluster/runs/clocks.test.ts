import { test } from 'node:test';
import { runClocks } from './run-clocks.ts';

test('clocks that are wrong by years end nothing early, extend nothing, and hold up no failover', () =>
  runClocks(1, setImmediate));
