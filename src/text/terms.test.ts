import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventText, failureText } from './terms.ts';

test('events show standard terms, and leave names and reasons alone', () => {
  const moved = 'assigned to word, epoch 3';
  for (const [kind, text, shown = text] of [
    ['node', 'member: stable', 'healthy: stable'],
    ['node', 'ailing: ailing fan', 'degraded: ailing fan'],
    ['node', 'heard: again', 'reachable: again'],
    ['node', 'lost: member is down'],
    ['instance', `${moved} (horizon: horizon is down)`, `${moved} (failover timeout: horizon is down)`],
    [
      'instance',
      `${moved} (word: off; job 7 vouched for the copy on n2)`,
      `${moved} (manual fence confirmation: off; job 7 accepted the replica on n2)`,
    ],
    ['instance', `${moved} (future: a newer release)`],
    ['job', 'success INSTANCE_CREATE(web1)'],
  ] as const)
    assert.equal(eventText({ kind, text }), shown);
});

test('errors name an opcode only if it is what is wrong', () => {
  for (const [message, shown = message] of [
    ['OP_TAGS_SET: invalid node_name "a_b"', 'invalid node name "a_b"'],
    ['Invalid body parameters: OP_GROUP_SET_PARAMS: nothing to change', 'nothing to change'],
    ['OP_INSTANCE_MOVE cannot resume: it is old', 'the job cannot resume: it is old'],
    ['(the evidence "horizon" is not enough)', '(the evidence "failover timeout" is not enough)'],
    ['n4 is not down (its health is member)', 'n4 is not down (it counts as healthy)'],
    ['unknown opcode OP_NO_SUCH'],
  ] as const)
    assert.equal(failureText(message), shown);
});
