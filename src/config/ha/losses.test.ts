import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha, scaled_ha } from '../defaults.ts';
import type { Node } from '../model.ts';
import { isLostTooOften, withLoss } from './losses.ts';

function tooOften(times: readonly number[], node: Partial<Node> = {}, ha = default_ha): boolean {
  return isLostTooOften(
    times.reduce((before, time) => withLoss(before, ha, time), node as Node),
    ha,
  );
}

test('three losses count within an hour, of a host that is in service', () => {
  assert.equal(tooOften([0, 10, 3_599]), true);
  assert.equal(tooOften([0, 10, 3_600]), false);
  assert.equal(tooOften([0, 1, 2], {}, scaled_ha), false);
  for (const node of [{ offline: true }, { drained: true }, { returns: 'undrained' }] as const)
    assert.equal(tooOften([0, 1, 2], node), false);
});
