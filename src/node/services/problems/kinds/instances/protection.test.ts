import assert from 'node:assert/strict';
import { test } from 'node:test';
import { start_checks } from '../../../../../ops/host-problems.ts';
import { anInstance, aReport } from '../../../../../ops/testing/placement-state.ts';
import { everything, summarize } from '../../../health/summarize.ts';
import { findProblems, toProblem } from '../../find-problems.ts';
import { factsOf, now_s } from '../../testing/facts.ts';

const probed = (checked_s, problems = []) => ({
  probes: { problems, checked: { [start_checks]: checked_s } },
});

function healthOf({ guest = {}, n2 = probed(now_s), nodes = {} }) {
  const reports = { n1: aReport(probed(now_s), [['vm', 512]]), n2: aReport(n2), n3: aReport(probed(now_s)) };
  const facts = factsOf({ nodes, reports, instances: [anInstance('vm', 'n1', guest)] });
  const { redundancy, problems } = summarize(facts, everything, null);
  return [redundancy.survives, ...problems.map(({ kind }) => kind)];
}

test('the cluster survives a failure only if its nodes have checked that, and its guests would be repaired', () => {
  assert.deepEqual(healthOf({}), [true]);
  assert.deepEqual(healthOf({ n2: probed(null) }), [null]);
  assert.deepEqual(healthOf({ n2: {} }), [null]);
  assert.deepEqual(healthOf({ guest: { guarded: false } }), [false, 'instance-unprotected']);
});

test('a path to a node that shuts down is no problem', () => {
  const n2 = probed(now_s, [
    { id: 'port', kind: 'path-failing', severity: 'warning', text: '', peer: 'u-n3' },
  ]);
  assert.deepEqual(healthOf({ n2 }), [true, 'path-failing']);
  assert.deepEqual(healthOf({ n2, nodes: { n3: { returns: 'undrained' } } }), [true]);
});

test('a reader of one node learns no other name from its problems', () => {
  const found = {
    id: 'port/other',
    kind: 'path-failing',
    severity: 'warning',
    text: 'other',
    remedy: 'other',
  };
  const facts = factsOf({ reports: { n2: aReport(probed(now_s, [found])) } });
  const finding = findProblems(facts).find(({ kind }) => kind === 'path-failing');
  assert.equal(toProblem(finding, true).next, 'other');
  assert.doesNotMatch(JSON.stringify(toProblem(finding, false)), /other/);
});
