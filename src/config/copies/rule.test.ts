import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answersOfOldHost, askAndJudge } from './questions.ts';
import { judge, judgeRecord, refusal, stillHolds } from './rule.ts';

const survivor = (node, changes = {}) => ({
  id: 'disk',
  node,
  generation: 5,
  text: `the disk on ${node}`,
  place: { kind: 'snapshot' },
  defect: null,
  ...changes,
});
const lossWith = (parts, changes = {}) => ({
  copy: { id: 'disk', node: 'old', generation: 2 },
  text: 'the old copy',
  instance: 'web',
  owner_epoch: 3,
  basis: { kind: 'survivors', parts },
  remedy: 'run the remedy',
  ...changes,
});
const answer = (node, changes = {}) => ({
  id: 'disk',
  node,
  generation: 5,
  owner_epoch: 3,
  problem: null,
  ...changes,
});
const loss = lossWith([[survivor('a')]]);

test('a fresh answer with the recorded generation permits the loss, and the permit names its proof', () => {
  assert.deepEqual(judge(loss, [answer('a', { generation: 6 })]), {
    kind: 'permit',
    copy: loss.copy,
    owner_epoch: 3,
    basis: 'survivors',
    proofs: [{ id: 'disk', node: 'a', generation: 5 }],
  });
});

for (const [title, answers, message] of [
  ['no answer', [], /cannot be checked: its node was lost or does not answer/],
  ['the answer of another node', [answer('b')], /does not answer/],
  ['an answer about another disk', [answer('a', { id: 'other' })], /does not answer/],
  ['a missing copy', [answer('a', { problem: 'is missing' })], /is missing/],
  ['an earlier generation', [answer('a', { generation: 4 })], /is an earlier copy/],
  ['a host that knows of a later owner', [answer('a', { owner_epoch: 4 })], /another owner/],
])
  test(`${title} proves nothing, and the refusal names the copy and the remedy`, () => {
    const verdict = judge(loss, answers);
    assert.match(verdict.message, message);
    assert.match(verdict.message, /^the old copy is kept, because the disk on a .*; run the remedy$/);
  });

test('a copy with a recorded defect proves nothing, whatever its host answers', () => {
  const defect = refusal('it has failed');
  const damaged = lossWith([[survivor('a', { defect })]]);
  assert.deepEqual([judgeRecord(damaged), judge(damaged, [answer('a')])], [defect, defect]);
  const with_spare = lossWith([[survivor('a', { defect }), survivor('b')]]);
  assert.equal(judge(with_spare, [answer('a')]).kind, 'refusal');
  assert.equal(judge(with_spare, [answer('b')]).kind, 'permit');
});

test('every part of the data needs a proof, and the only copy is never given up', () => {
  const two = lossWith([[survivor('a')], [survivor('a', { id: 'second' })]]);
  assert.equal(judge(two, [answer('a')]).kind, 'refusal');
  assert.equal(judge(two, [answer('a'), answer('a', { id: 'second' })]).kind, 'permit');
  assert.match(judge(lossWith([[]]), [answer('a')]).message, /is the only copy/);
});

test('a permit is void once the owner, the copy or its survivor has changed', () => {
  const permit = judge(loss, [answer('a')]);
  assert.equal(stillHolds(permit, lossWith([[survivor('a', { generation: 9 })]])), true);
  for (const now of [
    { ...loss, owner_epoch: 4 },
    { ...loss, copy: { ...loss.copy, generation: 3 } },
    { ...loss, copy: { ...loss.copy, id: 'other' } },
    lossWith([[survivor('b')]]),
    lossWith([[survivor('a', { defect: refusal('it has failed') })]]),
    lossWith([[]]),
  ])
    assert.equal(stillHolds(permit, now), false, JSON.stringify(now));
  assert.equal(stillHolds(judge({ ...loss, basis: { kind: 'empty' } }), loss), false);
});

test('hosts are asked only until one has given the proof', async () => {
  const asked = [];
  const verdict = await askAndJudge(
    lossWith([['a', 'b', 'c'].map((node) => survivor(node))]),
    async (node) => {
      asked.push(node);
      return node === 'a' ? null : [answer(node)];
    },
  );
  assert.deepEqual([verdict.kind, asked], ['permit', ['a', 'b']]);
});

test('a host that does not know the question counts as alive only below feature level 7', () => {
  const at = (feature_level, code) =>
    answersOfOldHost(
      { get: () => ({ feature_level }) },
      'a',
      { instance: '', copies: [survivor('a')] },
      { code },
    );
  assert.equal(judge(loss, at(6, 'no-method')).kind, 'permit');
  assert.deepEqual([at(7, 'no-method'), at(6, 'timeout')], [null, null]);
});
