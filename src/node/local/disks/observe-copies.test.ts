import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { observeCopies } from './observe-copies.ts';

/** Returns what a host finds wrong with a volume that should have 8 MiB. */
async function problemOf(template: string, size: number, bad_offset?: number): Promise<string | null> {
  const storage = {
    info: async () => ({ exists: true, size, path: '/dev/vg/a' }),
    async read(_spec: unknown, offset: number) {
      if (offset === bad_offset) throw new Error('I/O error');
    },
  };
  const drivers = { storage: new Map([[template, storage]]) };
  const deps = { env: createTestEnv(), state: { get: () => undefined }, drivers, node_uuid: 'n1' };
  const place = { kind: 'volume', template, spec: { uuid: 'a', size: 8 } };
  const [answer] = await observeCopies(deps, { instance: '', copies: [{ id: 'a', place }] });
  return answer.problem;
}

test('a truncated volume is no proof, but a larger one is', async () => {
  for (const template of ['plain', 'mirror', 'ext']) {
    assert.match(await problemOf(template, 7.5), /has only 7 of its 8 MiB/);
    for (const size of [8, 12]) assert.equal(await problemOf(template, size), null);
  }
});

test('a volume that cannot be read at either end is no proof', async () => {
  for (const offset of [0, (8 << 20) - 1]) assert.match(await problemOf('plain', 8, offset), /I\/O error/);
});
