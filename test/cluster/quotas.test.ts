/** Tests storage pools on subvolumes of one btrfs file system, of which one reaches its quota. */
import assert from 'node:assert/strict';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createBtrfs, needsBtrfs } from '../../src/drivers/testing/btrfs.ts';
import {
  failed_sign,
  filled_sign,
  filling_disk_bytes,
  fillingSector,
} from '../../src/drivers/testing/filling-guest.ts';
import { cli, cliOk, waitUntil, withLab } from './support.ts';

const skip = await needsBtrfs();

test('a quota pauses the guests of its pool, and limits no other pool', {
  skip,
  timeout: 300_000,
}, async (t) => {
  const btrfs = await createBtrfs();
  const starting = withLab(t, { nodes: 1, hypervisor: 'kvm' });
  const lab = await starting.finally(() => t.after(() => btrfs.remove()));
  const run = (command: string) => cliOk(lab, 'n1', command.split(' '));
  const add =
    'instance add -o noop --no-install --no-start -B memory=16m --no-nics -t file --disk 0:size=32m';
  const limited = await btrfs.subvolume('limited');
  await run(`storage pool add limited --dir ${limited}`);
  await run(`storage pool add other --dir ${await btrfs.subvolume('other')}`);
  await run(`${add},pool=limited vm`);
  const image = readdirSync(limited, { recursive: true })
    .map((name) => join(limited, String(name)))
    .find((path) => statSync(path).size === filling_disk_bytes);
  writeFileSync(image!, fillingSector(), { flag: 'r+', flush: true });
  await btrfs.limit(limited, '1M');
  await run('instance startup vm');

  const node = lab.node('n1');
  const problems = async () => (await node.call('alert.list', {})).problems.map(({ kind }) => kind);
  await waitUntil(async () => (await problems()).includes('instance-disk-full'), 'the alert');
  // The guest may have left just enough for the small test write of the node.
  await btrfs.limit(limited, '64K');
  const free = async (name: string) =>
    (await node.call('storage.pools', {})).pools.find((pool) => pool.name === name)?.free_mib;
  await waitUntil(async () => (await free('limited')) === 0, 'the pool to be full', 120_000);
  assert.ok(!(await problems()).includes('storage-failing'));
  await run(`${add},pool=other beside`);
  assert.match((await cli(lab, 'n1', `${add},pool=limited more`.split(' '))).stderr, /limited, has 0 MiB/);

  await btrfs.limit(limited, 'none');
  const printed = () => run('instance console --log vm');
  await waitUntil(async () => (await printed()).includes(filled_sign), 'the end of the writes');
  assert.ok(!(await printed()).includes(failed_sign));
  await waitUntil(async () => (await free('limited')) !== 0, 'the pool to have space');
});
