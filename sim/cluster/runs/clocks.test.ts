import { test } from 'node:test';
import { runClocks } from './run-clocks.ts';

test('clocks that are wrong by years neither change an expiry nor delay a failover', () =>
  runClocks(1, setImmediate));
