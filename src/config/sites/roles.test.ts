import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newReplica, type ReplicaReport, reportOf, type SiteReplica } from './replica.ts';
import { handedOver, observed, promoted, released } from './roles.ts';

const inRole =
  (role: SiteReplica['role']) =>
  (epoch: number, more: Partial<SiteReplica> = {}): SiteReplica => ({
    ...newReplica({ instance: 'web', site: 'other', folder: 'web', role, epoch }),
    ...more,
  });
const [primary, standby, diverged] = [inRole('primary'), inRole('standby'), inRole('diverged')];
const handing = (epoch: number): SiteReplica => standby(epoch, { handover: { point: 'last', start: true } });
const ready = (epoch: number): SiteReplica => standby(epoch, { applied: 'last' });

const textOf = ({ role, epoch, handover, starting }: SiteReplica): string =>
  `${role} ${epoch}${handover ? ' handing over' : ''}${starting ? ' starting' : ''}`;

const cases: readonly (readonly [string, SiteReplica, readonly SiteReplica[], string])[] = [
  ['a primary ignores its standby', primary(1), [standby(1)], 'primary 1'],
  ['a primary yields to a promotion', primary(1), [primary(2)], 'diverged 2'],
  ['a primary yields to a later handover', primary(1), [handing(3)], 'diverged 2'],
  ['a primary ignores its predecessor', primary(2), [primary(1), handing(2), diverged(2)], 'primary 2'],
  ['a primary that has lost its record adopts the epoch', primary(1), [standby(3)], 'primary 3'],
  ['two primaries of one epoch are left to a person', primary(2), [primary(2)], 'primary 2'],
  ['a standby follows its primary', standby(1), [primary(3), primary(1)], 'standby 3'],
  ['a standby with the last point takes over', ready(1), [handing(2), primary(1)], 'primary 2 starting'],
  ['a standby with another point waits', standby(1, { applied: 'old' }), [handing(2)], 'standby 1'],
  ['a standby that is being written waits', standby(1), [handing(2)], 'standby 1'],
  ['a handover that was taken back is ignored', ready(1), [primary(3), handing(2)], 'standby 3'],
  ['an old handover is ignored', ready(3), [handing(2)], 'standby 3'],
  [
    'a handover waits for its taker',
    handing(3),
    [primary(1), handing(2), ready(2)],
    'standby 3 handing over',
  ],
  [
    'a handover ends when it is taken',
    handing(2),
    [primary(2, { promoted_from: 'last' }), ready(1)],
    'standby 2',
  ],
  [
    'a handover diverges if another point was promoted',
    handing(2),
    [primary(2, { promoted_from: 'old' })],
    'diverged 2',
  ],
  ['no report ends a divergence', diverged(2, { applied: 'last' }), [handing(3), primary(4)], 'diverged 4'],
];

for (const [name, own, theirs, expected] of cases)
  test(name, () => {
    const reports = theirs.map(reportOf);
    const after = reports.reduce(observed, own);
    assert.equal(textOf(after), expected);
    assert.equal(
      textOf(reports.toReversed().reduce(observed, after)),
      expected,
      'after the reports were repeated',
    );
  });

interface Side {
  readonly replica: SiteReplica;
  /** All reports that this side has sent. Any of them may still arrive at the other side. */
  readonly told: readonly ReplicaReport[];
}

const changed = ({ told }: Side, replica: SiteReplica): Side => ({
  replica,
  told: [...told, reportOf(replica)],
});

function* moves(own: Side, other: Side, may_force: boolean): Iterable<readonly [Side, Side]> {
  const [mine, theirs] = [own.replica, other.replica];
  for (const next of other.told.map((report) => observed(mine, report)))
    if (textOf(next) !== textOf(mine)) yield [changed(own, next), other];
  if (mine.role === 'diverged') yield [changed(own, released(mine)), other];
  if (mine.role !== 'primary' && may_force) yield [changed(own, promoted(mine, false)), other];
  if (mine.role === 'primary' && textOf(theirs) === `standby ${mine.epoch}`) {
    const applied = `point ${mine.epoch}`;
    yield [changed(own, handedOver(mine, applied, false)), changed(other, { ...theirs, applied })];
  }
}

function explore(a: Side, b: Side, may_force: boolean, depth: number): void {
  let [x, y] = [a.replica, b.replica];
  const text = `${textOf(x)}, ${textOf(y)}`;
  if (x.role === 'primary' && y.role === 'primary') assert.ok(may_force && x.epoch !== y.epoch, text);
  for (let round = 0; round < 2; round++) [x, y] = [observed(x, reportOf(y)), observed(y, reportOf(x))];
  assert.notEqual(x.role === 'primary', y.role === 'primary', `${text} leads to one primary`);
  if (depth === 0) return;
  for (const next of [...moves(a, b, may_force), ...moves(b, a, may_force)])
    explore(...next, may_force, depth - 1);
}

test('in every order of reports, only force gives two primaries, and fresh reports leave one', () => {
  for (const may_force of [false, true])
    explore({ replica: primary(1), told: [] }, { replica: standby(1), told: [] }, may_force, 10);
});

const life = (serial, removed) => ({ life: { serial, removed } });
const gone = { ...life(1, true), absent: { time: 1, last_epoch: 1 } };

for (const [name, own, theirs, expected] of [
  ['a standby learns of a removal', standby(1), [primary(1, gone), primary(1)], 'standby 1 1 true'],
  [
    'a late removal does not undo a restore',
    standby(1),
    [primary(1, life(2, false)), primary(1, gone)],
    'standby 1 2 false',
  ],
  ['a promotion outlasts a removal at its own site', primary(1), [primary(2, gone)], 'diverged 2 1 true'],
  ['a promotion overrules a removal at the other site', primary(1, gone), [primary(2)], 'standby 2'],
  [
    'a primary that has lost its log overrules its removal',
    primary(1),
    [standby(1, life(1, true))],
    'primary 1 2 false',
  ],
  ['a removal ends the conflict of two primaries', primary(1, gone), [primary(1)], 'standby 1'],
])
  test(name, () => {
    const after = theirs.map(reportOf).reduce(observed, own);
    assert.equal([textOf(after), ...Object.values(after.life ?? {})].join(' '), expected);
  });
