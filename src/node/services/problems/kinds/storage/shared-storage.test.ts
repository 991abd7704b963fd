import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aDisk, anInstance, aReport } from '../../../../../ops/testing/placement-state.ts';
import { findProblems } from '../../find-problems.ts';
import { groupProblems } from '../../group-problems.ts';
import { factsOf } from '../../testing/facts.ts';

/** Returns the failures and their effects, given each node's probe of Ceph. A guest hangs on n1. */
function failuresOf(...verdicts) {
  const hung = { uuid: 'i-vm', epoch: 1, state: 'running', storage_hang: 'stalled' };
  const reports = verdicts.map((ceph, at) => [
    `n${at + 1}`,
    aReport({ shared_storage: { ceph }, guests: at === 0 ? [hung] : [] }),
  ]);
  const facts = factsOf({
    reports: Object.fromEntries(reports),
    instances: [anInstance('vm', 'n1', { disk_template: 'rbd', disks: ['d-a'] })],
    disks: [{ ...aDisk('a', 'vm', 1), dev_type: 'rbd' }],
  });
  const findings = findProblems(facts).filter(
    ({ kind }) => kind === 'storage-failing' || kind === 'instance-down',
  );
  return groupProblems(findings, true, 10).failures.map(({ id, effects = [] }) => [
    id,
    ...effects.map((one) => one.id),
  ]);
}

const fails = { problem: 'Ceph does not answer' };

test('a guest that hangs is listed below the failure of Ceph on its node or on all nodes', () => {
  assert.deepEqual(failuresOf(fails, {}, {}), [['storage-failing/n1/ceph', 'instance-down/vm']]);
  const everywhere = [['storage-failing/cluster/ceph', 'instance-down/vm']];
  assert.deepEqual(failuresOf(fails, fails, fails), everywhere);
  assert.deepEqual(failuresOf({}, { ...fails, is_general: true }, {}), everywhere);
});

test('an OSD that is down is reported once, even if Ceph works without it', () => {
  const degraded = { warning: 'Ceph reports osd.1 as down' };
  assert.deepEqual(failuresOf(degraded, degraded, {}), [
    ['instance-down/vm'],
    ['storage-failing/cluster/osd'],
  ]);
});
