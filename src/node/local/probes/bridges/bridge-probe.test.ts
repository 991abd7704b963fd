import assert from 'node:assert/strict';
import { test } from 'node:test';
import { probeGroup } from './testing/probe-group.ts';

const up = { is_up: true, filters_vlans: true, uplinks: ['eth1'], has_carrier: true, mtu: 1500 };
const lacks_vlan = { limit: { cannot: 'hear', reason: 'its uplink lacks the VLAN', is_minor: true } };
const healthy = { problems: [], leaving: [] };
const nic = (vlan = '') => ({ mode: 'bridged', link: 'br1', vlan });

/** `drops` has the switch ports that pass nothing, as `HOST NAME`. `states` changes a host's bridge. */
function setUp(guests, count = 3) {
  const net = { drops: new Set(), states: {}, ages_ms: new Map(), calls: 0 };
  const passes = (at, name) => !net.drops.has(`${at} ${name}`);
  const hosts = Array.from({ length: count }, (_, at) => ({
    listBridges: async () => ({}),
    frames: {
      concerns: () => true,
      recall: async () => ({}),
      remember: async () => undefined,
      describe: async (names) =>
        Object.fromEntries(
          names.map((name) => [name, { ...up, mac: `${at} ${name}`, ...net.states[`${at} ${name}`] }]),
        ),
      send: async () => void net.calls++,
      heard: async (name, _uplinks, within_ms) =>
        hosts
          .flatMap((_, from) =>
            from !== at && passes(from, name) && passes(at, name) ? `${from} ${name}` : [],
          )
          .filter((mac) => (net.ages_ms.get(mac) ?? 0) <= within_ms),
    },
  }));
  return { net, ...probeGroup(hosts, guests) };
}

test('a trunk that drops untagged frames gives no alarm, even if only one host has the VLAN', async () => {
  const { net, check } = setUp({ web: nic('10') });
  net.drops = new Set(['0 br1', '1 br1', '2 br1']);
  net.states = { '1 br1:10': lacks_vlan, '2 br1:10': lacks_vlan };
  for (const at of [0, 1, 2]) assert.deepEqual(await check(at), healthy);
  // Each of the six exchanges had two hosts and two names, so none has suspected a fault.
  assert.equal(net.calls, 24);
  net.states['0 br1'] = net.states['0 br1:10'] = { has_carrier: false };
  assert.deepEqual((await check(0)).leaving, ['web']);
});

test('only the guests of the VLAN that is cut leave', async () => {
  const { net, check } = setUp({ plain: nic(), ten: nic('10'), twenty: nic('.20:30') });
  assert.deepEqual(await check(0), healthy);
  for (const [name, guest] of [
    ['br1:10', 'ten'],
    ['br1:20', 'twenty'],
    ['br1', 'plain'],
  ]) {
    net.drops = new Set([`0 ${name}`]);
    assert.deepEqual((await check(0)).leaving, [guest]);
  }
});

test('the loss of untagged frames moves guests with a VLAN only if that fails too', async () => {
  const { net, check } = setUp({ web: nic('10') });
  net.states = { '1 br1:10': lacks_vlan, '2 br1:10': lacks_vlan };
  await check(0);
  net.drops.add('0 br1');
  assert.deepEqual(await check(0), healthy);
  net.drops.add('0 br1:10');
  assert.deepEqual((await check(0)).leaving, ['web']);
});

test('a host that cannot tell says so, and keeps its guests', async () => {
  const { net, check, call } = setUp({ web: nic() });
  await check(0);
  net.states['0 br1'] = { limit: { cannot: 'send', reason: 'it is mute' } };
  assert.deepEqual(await check(0), {
    problems: ['cannot tell whether bridge "br1" reaches other nodes, because it is mute'],
    leaving: [],
  });
  assert.deepEqual(await call(0, 'probe.check-bridges', { nics: [] }), [
    { bridge: 'br1', state: 'unknown', reason: 'it is mute' },
  ]);
});

test('bridges with the same address are not compared', async () => {
  const { net, check } = setUp({ web: nic() }, 2);
  net.states['1 br1'] = { mac: '0 br1' };
  assert.deepEqual(await check(0), healthy);
});

test('a check on request tests a bridge that no guest uses', async () => {
  const { net, call } = setUp({});
  const states = async () =>
    (await call(0, 'probe.check-bridges', { nics: [nic()] })).map(({ state }) => state);
  assert.deepEqual(await states(), ['works']);
  net.drops.add('0 br1');
  assert.deepEqual(await states(), ['fails']);
});

test('missing frames of a peer with release 0.3.0 are no fault while it receives ours', async () => {
  const { net, check, handlers } = setUp({ web: nic() }, 2);
  const send = handlers.get('u-n2 probe.send-frames');
  handlers.set('u-n2 probe.send-frames', async (...args) => {
    await send(...args);
    return { br1: { mac: '1 br1', mtu: 1500 } };
  });
  assert.deepEqual(await check(0), healthy);
  net.ages_ms.set('1 br1', 60_000);
  assert.deepEqual(await check(0), healthy);
  net.drops.add('0 br1');
  assert.match((await check(0)).problems.join(), /has lost a guest network/);
});

test('a host with release 0.3.0 is told of its own earlier frames, but not of those of others', async () => {
  const { net, call, handlers } = setUp({ web: nic() });
  handlers.set('u-n3 probe.bridges', () => ({ br1: { mac: '2 br1' } }));
  const question = { bridges: ['br1'], members: [], addresses: ['1 br1', '2 br1'], within_ms: 2_000 };
  const heard = async (more) => (await call(0, 'probe.frames-heard', { ...question, ...more })).heard.br1;
  await call(0, 'probe.send-frames', question);
  net.ages_ms.set('1 br1', 10_000).set('2 br1', 10_000);
  assert.deepEqual([await heard({}), await heard({ keeps_source: true })], [['2 br1'], []]);
  net.ages_ms.set('2 br1', 60_000);
  assert.deepEqual(await heard({}), []);
});
