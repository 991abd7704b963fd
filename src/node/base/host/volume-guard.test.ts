import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { settled } from '../../../runtime/testing/env.ts';
import type { Drivers } from './drivers.ts';
import { guardVolumes, type VolumeGuard } from './volume-guard.ts';

const spec = { uuid: 'disk-1' } as DiskSpec;
const disk = { template: 'mirror', spec };

/** Each call of the driver lasts until `finish` is called. */
function rig(): { guard: VolumeGuard; storage: StorageDriver; calls: string[]; finish(): Promise<void> } {
  const calls: string[] = [];
  const waiting: (() => void)[] = [];
  const slow = (name: string) => (): Promise<void> => {
    calls.push(name);
    return new Promise((resolve) => waiting.push(resolve));
  };
  const driver = { create: slow('create'), copy: slow('copy'), remove: slow('remove') };
  const drivers = { storage: new Map([['mirror', driver]]), mirror: { forget: slow('forget') } };
  const guard = guardVolumes(drivers as unknown as Drivers);
  async function finish(): Promise<void> {
    await settled();
    waiting.shift()!();
    await settled();
  }
  return { guard, storage: guard.storage.get('mirror')!, calls, finish };
}

test('a volume is created only after its deletion has ended, and other volumes do not wait', async () => {
  const { guard, storage, calls, finish } = rig();
  const deleted = guard.delete(disk, { holds: () => true });
  await finish();
  void storage.create(spec);
  void storage.copy({ ...spec, uuid: 'disk-2' }, { kind: 'file', path: '/' }, undefined as never);
  await settled();
  assert.deepEqual(calls, ['forget', 'remove', 'copy']);
  await finish();
  assert.deepEqual([await deleted, calls.at(-1)], [true, 'create']);
});

test('a deletion that has waited for a creation decides again', async () => {
  const { guard, storage, calls, finish } = rig();
  let is_unwanted = true;
  void storage.create(spec);
  const deleted = guard.delete(disk, { holds: () => is_unwanted });
  is_unwanted = false;
  await finish();
  assert.deepEqual(calls, ['create']);
  assert.equal(await deleted, false);
});

test('no other code can delete a volume', async () => {
  await assert.rejects(rig().storage.remove(spec), /must be deleted by the volume guard/);
});
