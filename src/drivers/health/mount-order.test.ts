import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mountOrderText } from './mount-order.ts';

test('the service is ordered after every possible mount of its directories', () => {
  assert.deepEqual(mountOrderText(['/srv/fast-1', '/srv/é b/', '/.x']).match(/(?<=^After=).*/gm), [
    '\\x2ex.mount',
    'srv-\\xc3\\xa9\\x20b.mount',
    'srv-fast\\x2d1.mount',
    'srv.mount',
  ]);
});
