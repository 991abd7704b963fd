/**
 * Tests the disk check of the random walk (test/walk). It must accept every disk state that a guest can leave
 * behind, and no other.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  assertOneInstant,
  type Content,
  fresh,
  judgeCopy,
  judgeLive,
  judgeReplicas,
  judgeStill,
  replayed,
} from './content.ts';
import { bootSector, type Head } from './guest.ts';
import { installsWith } from './media.ts';

const { base } = fresh(installsWith(bootSector(16)).raw, 2);
const headAt = (n: number, salt = 7): Head => ({ n, round: n, boots: [{ first: 1, salt, sectors: 4_096 }] });
const diskAt = (n: number, last = n, salt = 7): Buffer => replayed(base, headAt(n, salt), last);
const seenAt = (n: number): Content => ({ base, head: headAt(n), bytes: null });
const judged = (bytes: Buffer): Content => judgeCopy(seenAt(50), bytes, seenAt(80), 'the copy');

test('a copy may be of any instant during its job, with or without the last record', () => {
  for (const bytes of [diskAt(50), diskAt(60, 59), diskAt(80)]) judged(bytes);
});

test('a copy that is too old, too new, torn, foreign or the OS image is wrong', () => {
  assert.throws(() => judged(diskAt(40)), /writes were lost/);
  assert.throws(() => judged(diskAt(90)), /the source of the copy/);
  assert.throws(() => judged(diskAt(60, 58)), /differs in 2 sectors/);
  assert.throws(() => judged(diskAt(60, 61)), /differs in 1 sectors/);
  assert.throws(() => judged(diskAt(60, 60, 8)), /another history/);
  assert.throws(() => judged(base), /writes were lost/);
});

test('the disks of a copy must be of one instant', () => {
  assertOneInstant([judged(diskAt(61, 60)), judged(diskAt(60))], 'it');
  assert.throws(() => assertOneInstant([judged(diskAt(62)), judged(diskAt(60))], 'it'), /rounds 62, 60/);
  assert.throws(() => assertOneInstant([judged(diskAt(61, 60)), judged(diskAt(60, 59))], 'it'), /lack/);
});

test('the disk of a stopped instance must not change at all', () => {
  assert.throws(() => judgeStill(judged(diskAt(60, 59)), diskAt(60), 'it'), /differs/);
});

test('the disk of a running guest must have every record from before it was read', () => {
  judgeLive(seenAt(50), headAt(60), diskAt(63, 61), headAt(70), 'it');
  assert.throws(() => judgeLive(seenAt(50), headAt(60), diskAt(63, 58), headAt(70), 'it'), /differs/);
});

test('replicas may differ in the write that was under way at a kill, and in nothing else', () => {
  const judge = (known: Content, ...disks: Buffer[]) =>
    judgeReplicas(
      known,
      disks.map((bytes) => ({ bytes, what: 'it' })),
    );
  const killed = judge(seenAt(50), diskAt(61, 60), diskAt(60));
  assert.throws(() => judge(seenAt(50), diskAt(61), diskAt(60)), /differs in 2 sectors/);
  assert.throws(() => judge(killed, diskAt(61), diskAt(61)), /differs/);
  const resynced = judge(killed, diskAt(60), diskAt(60));
  assert.throws(() => judge(resynced, diskAt(60), diskAt(61, 60)), /differs/);
});
