import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startPlan } from './lab.ts';
import { nodeLayout } from './layout.ts';

const nodes = Array.from({ length: 40 }, (_, at) => nodeLayout('/lab', at + 1, true));

test('the cold start of a large lab does not rest, and its voters wait for all other hosts', () => {
  assert.deepEqual(startPlan({ nodes, lease: 'default' }, nodes), {
    stages: [nodes.slice(5).reverse(), nodes.slice(0, 5).reverse()],
    rests: false,
  });
});

test('only a large lab rests between the hosts that it starts beside running ones', () => {
  const down = nodes.slice(3, 7);
  assert.equal(startPlan({ nodes, lease: 'default' }, down).rests, true);
  assert.deepEqual(startPlan({ nodes: nodes.slice(0, 7), lease: 'default' }, down), {
    stages: [down],
    rests: false,
  });
});
