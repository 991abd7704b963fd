import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stateWith, three_nodes } from '../testing/fixtures.ts';

const haAfter = (...all) =>
  stateWith(...three_nodes, ...all.map((changes) => ({ type: 'cluster-set', time: 2, changes }))).get(
    'cluster',
    'cluster',
  ).ha;

test('an HA parameter of a later feature level is never stored where an earlier release would read it', () => {
  const [on, off] = ['yes', 'no'].map((power_off_hung) => ({ ha: { power_off_hung } }));
  const [old, current] = [6, 7].map((feature_level) => ({ feature_level }));
  assert.equal(haAfter(current).power_off_hung, undefined);
  assert.equal(haAfter(current, on).power_off_hung, 'yes');
  assert.throws(() => haAfter(old, on), /needs feature level 7/);
  assert.throws(() => haAfter(current, on, old), /power_off_hung=no/);
  assert.equal(haAfter(current, on, off, old).power_off_hung, undefined);
});
