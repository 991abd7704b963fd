// Tests what `skein raft status` says about each member. The clusters use the notation of testing/sketch.ts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberStandings } from './standing.ts';
import { type SketchOptions, sketch } from './testing/sketch.ts';

function said(text: string, faulty: readonly number[] = [], options: SketchOptions = {}): readonly string[] {
  const faults = new Map(faulty.map((id) => [id, 'a bit was flipped']));
  return memberStandings(sketch(text, options), faults).map(
    ({ member, role, lag, why, silent_for_ms }) =>
      `${member} ${role} ${lag ?? '-'}${silent_for_ms > 0 ? ` ${silent_for_ms} ms` : ''}: ${why}`,
  );
}

test('why each votes, is a standby or is not eligible', () => {
  assert.deepEqual(
    said(
      'n1* n2(silent 5) n3(no candidate) | n4(behind 900) n5(drained) n6(not capable) n7(silent 9) n8(no candidate) n9',
      [],
      { pool: 3 },
    ),
    [
      '1 leader 0: votes',
      '2 voter 0 5000 ms: is unreachable, but not yet long enough to be replaced',
      '3 voter 0: is not a master candidate: votes until one is ready',
      '4 learner 900: standby: still catching up',
      '5 learner 0: not eligible: is drained',
      '6 learner 0: not eligible: is not master_capable',
      '7 learner 0 9000 ms: not eligible: is unreachable',
      '8 learner 0: standby, not a master candidate: 3 of 3 voters are in place',
      '9 learner 0: standby: 3 of 3 voters are in place',
    ],
  );
});

test('a faulty member, its old number, and one that waits for its vote', () => {
  const [, second, third, fourth] = said('n1* n2(damaged) n3(gone) | n4(stable 7)', [2]);
  assert.equal(
    second,
    '2 voter 0: does not vote or count for quorum until it has rejoined with a new member ID',
  );
  assert.match(third ?? '', /^3 voter 0: former member ID of a rejoining node/);
  assert.match(fourth ?? '', /^4 learner 0: standby/);
  const few = said('n1*(drained) n2(offline) n3(silent 99, witness) | n4(stable 7) n5(gone)', [], {
    pool: 5,
  });
  assert.deepEqual(few.slice(0, 3), [
    '1 leader 0: is drained: votes until another node is ready',
    '2 voter 0: is marked offline: votes until another node is ready',
    '3 voter 0 99000 ms: has been unreachable for 99 s: votes until another node is ready',
  ]);
  assert.equal(few[4], '5 learner 0: is no longer in the cluster: leaving the Raft group');
  assert.match(said('n1* | n2(stable 7)')[1] ?? '', /2 learner 0: standby/);
  const view = sketch('n1* n2(witness) n3');
  const outside = { ...view.nodes[0]!, member: 9, name: 'n9' };
  const all = memberStandings({ ...view, nodes: [...view.nodes, outside] }, new Map());
  assert.deepEqual(all.at(-1), {
    member: 9,
    name: 'n9',
    role: 'outside',
    lag: null,
    silent_for_ms: 0,
    fault: '',
    why: 'is about to join the Raft group',
  });
  assert.equal(all[1]?.why, 'votes, as a witness');
});
