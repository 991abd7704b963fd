/**
 * Two labs replicate guests through rounds of faults. SKEIN_SITE_ROUNDS is their number, or a range such as
 * 7-9.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cli } from '../../cluster/support.ts';
import { Dice } from '../../walk/dice.ts';
import { skein } from '../support/record-backups.ts';
import { kinds, sumsOf } from './rounds/kinds.ts';
import { assertOneInstant, disksOf } from './rounds/two-disk-guest.ts';
import { insist, settle, type World, withWorld } from './rounds/world.ts';

const seed = Number(process.env.SKEIN_TEST_SEED ?? 1);
const [last = 0, first = 1] = (process.env.SKEIN_SITE_ROUNDS ?? '3').split('-').map(Number).reverse();

const say = (text: string): void => console.log(`${process.uptime().toFixed(0).padStart(5)} s  ${text}`);

async function describe(world: World): Promise<void> {
  for (const site of ['prod', 'dr'] as const)
    for (const line of ['site status', 'instance list', 'job list']) {
      const { stdout, stderr } = await cli(world[site], 'n1', line.split(' '), { timeout_ms: 10_000 });
      say(`${line} at ${site}:\n${`${stdout}${stderr}`.split('\n').slice(-20).join('\n')}`);
    }
}

async function assertEqualDisks(world: World): Promise<void> {
  await skein(world[world.primary], 'instance shutdown --timeout 0 --force-multiple --all');
  await insist(world, world.primary, { OP_ID: 'OP_REPLICATION_RUN' });
  for (const { name, judge } of world.guests) {
    const disks = await disksOf(world.dr, name);
    assert.ok(assertOneInstant(disks) >= judge.acknowledged);
    assert.equal(sumsOf(disks), sumsOf(await disksOf(world.prod, name)), name);
    assert.deepEqual([judge.breaches, judge.errors], [[], 0]);
  }
}

test('promotions, switches and rehearsals keep the records of guests through faults', async (t) => {
  assert.ok(first >= 1 && last >= first, 'SKEIN_SITE_ROUNDS: expected a number, or a range such as 7-9');
  const world = await withWorld(t, say);
  for (let round = first; round <= last; round++) {
    const play = kinds[(round - 1) % kinds.length]!;
    say(`round ${round}: ${play.name}, with ${world.primary} as the primary`);
    try {
      await play(world, new Dice(seed, round));
      await settle(world);
    } catch (error) {
      say(`${error}; repeat its faults with SKEIN_TEST_SEED=${seed} SKEIN_SITE_ROUNDS=${round}-${round}`);
      await describe(world);
      throw error;
    }
  }
  await assertEqualDisks(world);
});
