import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isOomKill, wasKilledForMemory } from './oom-kills.ts';

const record = '3,912,5000000,-;Out of memory: Killed process 4711 (qemu-system-x86) total-vm:1024kB\n';

test('only a recent record of the kernel about the same process counts', () => {
  assert.equal(isOomKill(record, 4711, 10), true);
  assert.equal(isOomKill(record, 471, 10), false);
  assert.equal(isOomKill(record, 4711, 10_000), false);
  assert.equal(isOomKill(`1${record}`, 4711, 10), false);
  assert.equal(wasKilledForMemory(process.pid), false);
});
