/**
 * Tests the end of a cluster. Its hosts are removed, one of them while it is unreachable, and the last host
 * destroys the cluster. Afterwards all hosts can form a new cluster, which has no data of the old one.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { labCut, labHeal } from '../../cli/lab/faults.ts';
import { withHookedLab } from './jobs-support.ts';
import { assertGroup, assertOutside, foundOn, joinVia } from './leave-support.ts';
import { assertCommits, cli, cliOk, leaderOf, rows, statusOf, waitUntil } from './support.ts';

test('a cluster is destroyed while a removed host is cut off; all may begin anew', {
  timeout: 240_000,
}, async (t) => {
  const lab = await withHookedLab(t);
  await cliOk(lab, 'n1', ['tag', 'add', 'cluster', 'old']);
  const early = await cli(lab, 'n1', ['cluster', 'destroy', '-f']);
  assert.equal(early.code, 1);
  assert.match(early.stderr, /still has 3 nodes: n1, n2, n3; remove all but one first/);

  await labCut(lab, 'n3');
  await leaderOf(lab, { among: ['n1', 'n2'] });
  // The removal is refused until the failover timeout has passed, and the error says how long to wait.
  await waitUntil(
    async () => {
      const { code, stderr } = await cli(lab, 'n2', ['node', 'remove', '-f', 'n3']);
      if (code === 0) return true;
      assert.match(
        stderr,
        /n3 is unreachable, but the failover timeout has not passed yet; try again in \d+ s/,
      );
      return null;
    },
    'n3 to be removed',
    60_000,
    500,
  );
  await assertGroup(lab, ['n1', 'n2'], 'without n3');
  await cliOk(lab, 'n1', ['node', 'remove', '-f', 'n2']);
  await assertOutside(lab, 'n2', 'removed');

  const destroyed = await cli(lab, 'n1', ['cluster', 'destroy', '--yes-do-it']);
  assert.equal(destroyed.code, 0, destroyed.stderr);
  assert.match(destroyed.stderr, /Destroyed (the cluster|cluster lab)/);
  await assertOutside(lab, 'n1', 'destroyed');
  const after = await cli(lab, 'n1', ['node', 'list']);
  assert.equal(after.code, 5);
  assert.match(after.stderr, /this host is not in a cluster\nTry: skein cluster init/);

  // n3 never learned of its removal. It waits for a leader that no longer exists, and tells the operator what
  // to do.
  await labHeal(lab, 'n3');
  assert.equal((await statusOf(lab, 'n3'))?.in_cluster, true);
  const stays = await cli(lab, 'n3', ['node', 'leave']);
  assert.equal(stays.code, 1, stays.stderr);
  assert.match(stays.stderr, /still a node of cluster lab: .*\nTry: .*skein node leave --force/s);
  assert.equal((await statusOf(lab, 'n3'))?.in_cluster, true);
  assert.match(await cliOk(lab, 'n3', ['node', 'leave', '--force']), /has left cluster lab/);
  await assertOutside(lab, 'n3', 'left by force');

  await foundOn(lab, 'n2');
  await joinVia(lab, 'n2', 'n3', 1);
  await joinVia(lab, 'n2', 'n1', 3);
  await assertGroup(lab, ['n1', 'n2', 'n3'], 'begun anew');
  assert.deepEqual(await rows(lab, 'n1', 'tag'), []);
  await assertCommits(lab, 'n3');
});
