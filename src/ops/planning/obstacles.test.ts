/**
 * Tests that the results of the nodes' health checks (probes) affect failovers, plans and the N+1 check in
 * the same way.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answerAsk } from '../../placement/answer-ask.ts';
import { makeReport } from '../../placement/reports.ts';
import { aNode, anInstance, aReport, sceneState } from '../testing/placement-state.ts';
import { createPlacementViewer } from './placement-view.ts';

const unable = { unmet: { key: 'storage/sharedfile', reason: 'the share is missing' } };
const cut_off = { unmet: { key: 'uplink/br0', reason: 'the bridge is down' } };
const avoided = { avoid: true };

function judge(problems, changes = {}, nodes = {}, reports = {}) {
  const nics = [{ uuid: 'nic', network: null, nicparams: { mode: 'bridged', link: 'br0' } }];
  const state = sceneState({
    nodes: ['n1', 'n2', 'n3'].map((name) => aNode(name, nodes[name])),
    instances: [anInstance('vm', 'n1', { hypervisor: 'kvm', nics, ...changes })],
  });
  const live = (uuid) =>
    aReport({
      ...reports[uuid.slice(2)],
      probes: { problems: [problems[uuid.slice(2)] ?? []].flat(), checked: {} },
    });
  const view = createPlacementViewer(state).view(live, []);
  const drain = { type: 'evacuation', node: 'u-n1', to: null, mode: 'primary-only' };
  return {
    failover: answerAsk(view, { type: 'relocate', instance: 'i-vm', may_stay: false, to: null }).nodes?.[0]
      .name,
    plan: makeReport(view, drain),
    after_failure: makeReport(view, { ...drain, try_unable: true }),
    reboots: JSON.stringify(
      makeReport(view, { type: 'reboots', nodes: ['u-n1'], together: false, at_once: null, offline: false }),
    ),
    stranded: makeReport(view, { type: 'stranded', nodes: ['u-n1'] }),
  };
}

test('a failover and its prediction both take the node with the lesser problem', () => {
  const order = [undefined, avoided, cut_off, unable];
  for (const [at, better] of order.entries())
    for (const worse of order.slice(at + 1))
      for (const [good, bad] of [
        ['n2', 'n3'],
        ['n3', 'n2'],
      ]) {
        const { failover, plan } = judge({ [good]: better, [bad]: worse });
        assert.deepEqual([failover, plan.moves[0].to.name], [good, good]);
      }
});

test('if no node can start a guest, every prediction says so, but a failover still tries', () => {
  assert.deepEqual(judge({ n2: unable }).stranded, []);
  const { failover, plan, after_failure, reboots, stranded } = judge({ n2: unable, n3: unable });
  assert.deepEqual([failover, after_failure.moves.length], ['n2', 1]);
  for (const text of [plan.stuck[0].reason, reboots, stranded[0].reasons[0]])
    assert.match(text, /cannot start it: the share is missing/);
});

test('a guest that would be cut off does not count as surviving', () => {
  const { plan, stranded } = judge({ n2: cut_off, n3: cut_off });
  assert.match(plan.moves[0].warning, /would cut it off from its network: the bridge is down/);
  assert.equal(stranded[0].cause, 'obstacles');
});

test('neither does an HA-managed guest that its rules keep on one node', () => {
  const tags = ['skein:node:must:n1'];
  const { failover, stranded } = judge({}, { tags });
  assert.deepEqual([failover, stranded[0].cause], [undefined, 'rules']);
  assert.deepEqual(judge({}, { tags, guarded: false }).stranded, []);
});

test('a degraded node takes a guest only if its host has failed and no other node is left', () => {
  const n1 = { health: 'lost' };
  const n2 = { ailing: { since: 1, text: 'its data directory is full' } };
  const n3 = { drained: true };
  assert.equal(judge({}, {}, { n1, n2 }).failover, 'n3');
  assert.equal(judge({}, {}, { n2, n3 }).failover, undefined);
  const { failover, plan } = judge({}, {}, { n1, n2, n3 });
  assert.deepEqual([failover, plan.moves[0].to.name], ['n2', 'n2']);
});

test('a degraded node also takes the guest of a host that failed while it was drained', () => {
  const others = { n2: { ailing: { since: 1, text: 'its data directory is full' } }, n3: { drained: true } };
  assert.equal(judge({}, {}, { n1: { drained: true }, ...others }).failover, undefined);
  assert.equal(judge({}, {}, { n1: { drained: true, health: 'lost' }, ...others }).failover, 'n2');
});

test('a node beyond its soft limits is preferred to a node with a problem', () => {
  const large = { beparams: { vcpus: 8 } };
  const reports = { n3: { cpus: 1 } };
  assert.equal(judge({}, large, {}, reports).failover, 'n2');
  const { failover, plan } = judge({ n2: avoided }, large, {}, reports);
  assert.equal(failover, 'n3');
  assert.match(plan.moves[0].warning, /exceed its soft limits/);
});
