import assert from 'node:assert/strict';
import { test } from 'node:test';
import { because, withInfo } from '../../../errors/error-info.ts';
import { carryOut } from './disk-actions.ts';
import { newDiskMemory } from './disk-memory.ts';

test('the gate learns a new epoch although the pool of the primary replica is gone', async () => {
  const gone = withInfo(new Error('it lacks the marker'), because('storage-unavailable'));
  const told: object[] = [];
  const drivers = {
    storage: new Map([['mirror', { info: () => Promise.reject(gone) }]]),
    mirror: { lead: async (spec: object) => void told.push(spec) },
  };
  const mirrored = {
    instance: { owner: { node: 'a' } },
    disk: { uuid: 'disk', dev_type: 'mirror', size: 1 },
    mirror: { epoch: 2, nodes: ['a', 'b'] },
  };
  await carryOut({ drivers, state: new Map() } as never, 'lead', {
    mirrored,
    memory: newDiskMemory(),
  } as never);
  assert.partialDeepStrictEqual(told, [{ disk: 'disk', epoch: 2, path: '' }]);
});
