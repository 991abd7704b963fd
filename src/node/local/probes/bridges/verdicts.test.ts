import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bridgeProblem, judgeBridge, shrunkenBridge } from './verdicts.ts';

const up = {
  is_up: true,
  filters_vlans: false,
  has_script: false,
  uplinks: ['eth1'],
  has_carrier: true,
  mtu: 1500,
};
const host = (node, ...heard) => ({ node, mac: node, heard });
const connected = [host('n2', 'n3'), host('n3', 'n2')];
const judge = (own, peers, bridge = up) => judgeBridge('br1', bridge, own, peers);

test('one peer that is reached in both directions is enough', () => {
  assert.equal(judge(host('n1', 'n2'), [host('n2', 'n1'), host('n3')]).state, 'works');
});

test('a host is at fault only if others reach each other', () => {
  assert.partialDeepStrictEqual(judge(host('n1'), connected), { state: 'apart', is_certain: true });
  assert.equal(judge(host('n1'), [host('n2'), host('n3')]).state, 'all-apart');
  assert.equal(judge(host('n1'), [host('n2')]).state, 'all-apart');
  assert.equal(judge(undefined, [], { ...up, has_carrier: false }).state, 'unknown');
  assert.equal(judge(undefined, [host('n2'), host('n3')], { ...up, has_carrier: false }).state, 'unknown');
});

test('a host that could not send its frame concludes nothing', () => {
  assert.equal(judge(undefined, connected).state, 'unknown');
});

test('a fault that may affect only the frames of the host is not certain', () => {
  assert.equal(judge(host('n1', 'n2', 'n3'), connected).is_certain, false);
  assert.equal(judge(host('n1'), connected, { ...up, filters_vlans: true }).is_certain, false);
  assert.equal(
    judge(undefined, connected, { ...up, filters_vlans: true, has_carrier: false }).is_certain,
    true,
  );
});

test('a bridge that has never worked gives only a warning, and a broken link is left to the start checks', () => {
  const apart = judge(host('n1'), connected);
  assert.equal(bridgeProblem('br1', apart, false).severity, 'warning');
  assert.equal(bridgeProblem('br1', apart, true).severity, 'critical');
  assert.equal(bridgeProblem('br1', judge(undefined, connected, { ...up, is_up: false }), true), null);
});

test('a small MTU is a loss only if the bridge had a larger one, and a peer still has', () => {
  const shrunken = (own, peer, earlier) => shrunkenBridge('br1', { mtu: own }, [{ mtu: peer }], earlier);
  assert.partialDeepStrictEqual(shrunken(1500, 9000, 9000), { bridge: 'br1', is_certain: false });
  assert.equal(shrunken(1500, 9000, 1500), null);
  assert.equal(shrunken(1500, 9000, undefined), null);
  assert.equal(shrunken(1500, 1500, 9000), null);
});
