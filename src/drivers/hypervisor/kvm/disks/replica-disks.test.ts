/** Tests how much data the mirror jobs copy when they begin for a guest that has already run. */
import assert from 'node:assert/strict';
import test from 'node:test';
import type { GuestDisk } from '../../types.ts';
import type { QmpClient } from '../qmp.ts';
import { beginReplicas, replicasOf, withRenewed } from './replica-disks.ts';

const mirrored = (uuid: string): GuestDisk => ({
  uuid,
  path: `/${uuid}`,
  mode: 'rw',
  mirror: { socket: '/gate', size_bytes: 1, epoch: 3, even: true },
});

/** Begins the mirrors on a fake QEMU that has no jobs, and returns the `sync` mode of each. */
async function begun(disks: readonly GuestDisk[]): Promise<readonly unknown[]> {
  const syncs: unknown[] = [];
  const client = {
    async execute(command: string, args?: { readonly sync?: string }) {
      if (command === 'blockdev-mirror') syncs.push(args?.sync);
      return [];
    },
  } as unknown as QmpClient;
  await beginReplicas(client, disks, { flushes: true, discards: false });
  return syncs;
}

test("a disk whose mirror has ended gets a full resync when another disk's mirror restarts", async () => {
  const disks = [mirrored('one'), mirrored('two')];
  assert.deepEqual(await begun(disks), ['none', 'none']);
  const later = withRenewed(disks, 'two', 5);
  assert.deepEqual(await begun(later), ['full', 'full']);
  assert.deepEqual(
    later.map(({ mirror }) => mirror?.epoch),
    [3, 5],
  );
});

test('a mirror is judged by its own bitmap, and a missing bitmap is an error', async () => {
  const job = { device: 'replica0', status: 'ready', paused: false, 'io-status': 'ok', offset: 9, len: 9 };
  const filter = (file: string, count: number) => ({
    'node-name': '#block1',
    drv: 'mirror_top',
    file,
    'dirty-bitmaps': [{ count }],
  });
  const ask = (status: string, ...filters: object[]) => {
    const answers: Record<string, unknown> = {
      'query-block-jobs': [{ ...job, status }],
      'query-named-block-nodes': [{ 'node-name': 'disk0', drv: 'raw', file: '/one' }, ...filters],
      'query-blockstats': [],
    };
    const client = { execute: async (command: string) => answers[command] } as unknown as QmpClient;
    return replicasOf(client, [mirrored('one')]);
  };
  const [behind] = await ask('ready', filter('/one2', 0), filter('/one', 512));
  assert.deepEqual([behind?.state, behind?.left_bytes], ['copying', 512]);
  await assert.rejects(ask('ready', filter('/one2', 0)), /no dirty bitmap for the mirror of disk 0/);
  assert.equal((await ask('aborting'))[0]?.state, 'none');
});
