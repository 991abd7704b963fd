import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Goal, Measurement } from './figure.ts';
import { headlineTable } from './headline.ts';

const measured = (
  name: string,
  unit: Measurement['unit'],
  values: number[],
  goal: Goal | null = null,
): Measurement => ({ name, unit, values, goal, load1: [0, 0], note: '' });
const cells = (lines: readonly string[], label: string) =>
  lines.find((line) => line.startsWith(label))!.split(/ {2,}/);
const cut = [
  measured('failover-cut/skein commit', 'ms', [900, 700, 800], { kind: 'below', value: 4000 }),
  measured('failover-cut/etcd put', 'ms', [1000]),
  measured('failover-cut/skein commit : etcd', 'x', [0.8], { kind: 'below', value: 0.6 }),
];

test('a row shows the peer, and is judged by its ratio', () => {
  assert.deepEqual(cells(headlineTable(cut), "The leader's link").slice(1), [
    '800 ms',
    'etcd: 1000 ms',
    '0.80 x',
    '< 0.6 x',
    'MISSED',
  ]);
});

test('a row whose peer was not measured has no figure', () => {
  assert.deepEqual(cells(headlineTable(cut.toSpliced(1, 1)), "The leader's link").slice(1), ['not measured']);
});

test('the rows of the large cluster name the size that was measured', () => {
  const lines = headlineTable([
    measured('scale/lab up, 60 nodes', 's', [100]),
    measured('scale/skein cluster verify', 's', [2], { kind: 'below', value: 3 }),
  ]);
  assert.deepEqual(cells(lines, 'cluster verify'), ['cluster verify, 60 nodes', '2 s', '< 3 s', 'met']);
});

test('a figure of an earlier cluster does not count for a later one', () => {
  const lines = headlineTable([
    measured('scale/lab up, 60 nodes', 's', [100]),
    measured('scale/skein cluster verify', 's', [2], { kind: 'below', value: 3 }),
    measured('scale/lab up, 200 nodes', 's', [500]),
  ]);
  assert.deepEqual(cells(lines, 'cluster verify'), ['cluster verify, 200 nodes', 'not measured']);
});
