import assert from 'node:assert/strict';
import { test } from 'node:test';
import { now, stateWith, three_nodes } from '../../../../../config/testing/fixtures.ts';
import { clocksApart } from '../../../../../ops/clocks-apart.ts';
import { verified } from '../../testing/verify.ts';

test('cluster verify names the leader if most nodes disagree with its clock', () => {
  const answers = { 'node-2': { wall_time: now - 1_000 }, 'node-3': { wall_time: now - 999 } };
  const found = verified(stateWith(...three_nodes), { answers, wall_s: now });
  assert.match(found.join('\n'), /^ERROR,ENODETIME,node,node1,clock is off by 999 s.*timedatectl.*$/);
});

test('the leader stays the reference if most nodes agree with it', () => {
  const answers = { 'node-2': { wall_time: now + 1_000 }, 'node-3': { wall_time: now - 1 } };
  const found = verified(stateWith(...three_nodes), { answers, wall_s: now });
  assert.match(found.join('\n'), /^ERROR,ENODETIME,node,node2,clock is off by 1000 s.*$/);
});

test('a single answer is compared with the leader, which is not blamed for it', () => {
  const answers = { 'node-2': { wall_time: now + 1_000 } };
  const live = { 'node-1': { wall_s: now, age_ms: 0 }, 'node-3': { wall_s: now, age_ms: 0 } };
  const found = verified(stateWith(...three_nodes), {
    answers,
    live,
    wall_s: now,
    asked: ['node-2'],
    codes: ['ENODETIME'],
  });
  assert.match(found.join('\n'), /^ERROR,ENODETIME,node,node2,clock is off by 1000 s.*$/);
  assert.equal(clocksApart(new Map([['a', 1_000]])).size, 0);
});

test('of two hosts that disagree, both are named', () => {
  assert.deepEqual(
    [
      ...clocksApart(
        new Map([
          ['a', 0],
          ['b', 151],
        ]),
      ),
    ],
    [
      ['a', -151],
      ['b', 151],
    ],
  );
});
