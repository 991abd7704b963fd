/** A burn-in passes on a real Ceph cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { prepareRbd } from '../../walk/sites/rbd.ts';
import { objectsLeft, withCephLab } from '../support/ceph-lab.ts';
import { allSteps, assertPassed, burnin } from './support/command.ts';
import { contentsOf } from './support/leftovers.ts';

test('a burn-in passes on Ceph and leaves nothing', { skip: await prepareRbd() }, async (t) => {
  const world = await withCephLab(t, { nodes: 2, lease: 'default' });
  const before = await contentsOf(world.lab);
  const report = await burnin(world.lab.node('n1').socket, '-t rbd --parallel --no-nics');
  assertPassed(report, allSteps('rbd', 'n1', 'n2'));
  assert.deepEqual(await contentsOf(world.lab), before);
  assert.deepEqual(await objectsLeft(world), []);
});
