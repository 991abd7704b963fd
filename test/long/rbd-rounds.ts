/**
 * A guest on real Ceph under real faults: `node test/long/rbd-rounds.ts [--rounds N] [--seed S] [--lease
 * scaled|default]`. No acknowledged write may be lost, and nothing may be left in the pool. It needs root,
 * QEMU and Ceph's daemons.
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { formatSeed, nthSeed, parseSeed } from '../../sim/kit/seed.ts';
import { horizonMs } from '../../src/config/ha/failover-timeout.ts';
import { randomFrom } from '../../src/placement/model/random.ts';
import { seconds } from '../../src/text/quantities.ts';
import { leaderOf, rowOf, rows, statusOf, waitUntil } from '../cluster/support.ts';
import { guestProcesses } from '../cluster/support-guest.ts';
import { isolateFromRealCeph, whyNoCeph } from '../hosts/support/ceph.ts';
import {
  addRbdRecordGuest,
  type CephLab,
  imageNames,
  lostRecords,
  objectsLeft,
  withCephLab,
} from '../hosts/support/ceph-lab.ts';
import { recorderOf } from './add-record-guest.ts';
import { faults, guest } from './rbd-faults.ts';
import { haOf, healAll } from './record-world.ts';
import type { Judge } from './recorder.ts';
import { requireNoObstacle } from './require.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '20' },
    seed: { type: 'string', default: String(Date.now() % 2 ** 32) },
    lease: { type: 'string', default: 'scaled' },
  },
});
const { lease } = values;
if (lease !== 'scaled' && lease !== 'default')
  throw new RangeError(`--lease ${lease}: expected scaled or default`);
const rounds = Number(values.rounds);
if (!Number.isInteger(rounds) || rounds < 1)
  throw new RangeError(`--rounds ${values.rounds}: expected a whole number from 1`);
const seed = parseSeed(values.seed);
const say = (text: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);

/**
 * Waits until all nodes are healthy voters and exactly one copy of the guest runs and writes. Resolves to its
 * node.
 */
function settled({ lab }: CephLab, judge: Judge): Promise<string> {
  const before = judge.acknowledged;
  const home = async (): Promise<string | null> => {
    if ((await Promise.all(lab.nodes.map(({ name }) => statusOf(lab, name)))).includes(null)) return null;
    const leader = await leaderOf(lab);
    if ((await rows(lab, leader, 'node')).some(({ health, voter }) => health !== 'member' || !voter))
      return null;
    const { status, pnode } = await rowOf(lab, leader, 'instance', guest);
    const is_alone =
      guestProcesses(lab, guest)
        .map(({ node }) => node)
        .join() === pnode;
    return status === 'running' && is_alone && judge.by === pnode && judge.acknowledged > before + 5
      ? judge.by
      : null;
  };
  return waitUntil(home, 'the cluster and its guest to recover', 180_000, 200);
}

async function checkRound(world: CephLab, judge: Judge): Promise<void> {
  const { lab, ceph, skein } = world;
  assert.deepEqual(judge.breaches, []);
  assert.deepEqual(await lostRecords(world, guest, judge.acknowledged), []);
  if ((await rows(lab, await leaderOf(lab), 'instance')).length > 1)
    await skein('instance remove --force extra');
  assert.deepEqual(
    JSON.parse(await ceph.run('rbd', 'ls', '--format', 'json')),
    await imageNames(world, guest),
  );
}

async function play(world: CephLab, judge: Judge, signal: AbortSignal): Promise<void> {
  const ha = haOf(world.lab);
  const kinds = Object.keys(faults);
  await addRbdRecordGuest(world, guest, 'n2');
  let home = await settled(world, judge);
  for (let number = 1; number <= rounds && !signal.aborted; number += 1) {
    const kind = kinds[(number - 1) % kinds.length]!;
    const story = [`round ${number}: ${kind}, guest on ${home}, ${await leaderOf(world.lab)} leads`];
    const { failover_ms, detail } = await faults[kind]!({
      ...world,
      judge,
      home,
      random: randomFrom(nthSeed(seed, number)),
    });
    await healAll(world.lab);
    home = await settled(world, judge);
    judge.excused.clear();
    await checkRound(world, judge);
    if (failover_ms !== undefined)
      story.push(
        `it ran elsewhere after ${seconds(failover_ms)} (failover timeout ${seconds(horizonMs(ha, ha))})`,
      );
    say([...story, ...(detail ? [detail] : []), `${judge.acknowledged} records`].join('; '));
  }
  await world.skein(`instance remove --force --shutdown-timeout 0 ${guest}`);
  assert.deepEqual(await objectsLeft(world), []);
  say('no write was lost, and nothing is left in the pool');
}

requireNoObstacle(await whyNoCeph());
await isolateFromRealCeph();
const end = new AbortController();
for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => end.abort());
const cleaning: (() => Promise<void>)[] = [];
say(`seed ${formatSeed(seed)}, ${rounds} rounds, ${lease} leases`);
try {
  const world = await withCephLab({ after: (clean) => void cleaning.push(clean) }, { lease, disk_mib: 64 });
  const recorder = recorderOf(world.lab, guest);
  cleaning.push(async () => recorder.stop());
  await play(world, recorder.judge, end.signal);
} finally {
  for (const clean of cleaning.reverse()) await clean();
}
