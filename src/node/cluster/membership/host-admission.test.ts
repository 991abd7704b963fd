import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Machine } from '../../../config/nodes/tables.ts';
import type { Arrival } from '../../../mesh/mesh-types.ts';
import { aNode, stateOf } from '../../../ops/testing/placement-state.ts';
import { addressProblems } from './address-check.ts';
import { createHostAdmission } from './host-admission.ts';

const home = '/ip4/192.0.2.2/tcp/1820';
const elsewhere = '/ip4/192.0.2.9/tcp/40000';
const own = { id: 'one', boot_id: 'own-boot' };
const original = { id: 'two', boot_id: 'first' };

function setUp(recorded: Machine | null, running_on: Machine = own) {
  const nodes = [
    aNode('n1', {
      peer_id: 'p1',
      boot: 1,
      addresses: ['/ip4/192.0.2.1/tcp/1820'],
      ...(recorded && { machine: own }),
    }),
    aNode('n2', { peer_id: 'p2', boot: 1, addresses: [home], ...(recorded && { machine: recorded }) }),
  ];
  const state = stateOf({ nodes: new Map(nodes.map((node) => [node.uuid, node])) });
  const clock = { now_ms: 0 };
  const env = { now_ms: () => clock.now_ms, log: () => undefined };
  const admission = createHostAdmission({
    env,
    state,
    node_uuid: 'u-n1',
    host_name: 'n1',
    machine: running_on,
  });
  const claimOf = (machine: Machine) => ({ machine, name: 'host', rightful_boot: 0 });
  const arrive = (machine: Machine, address: string, beside?: Machine, more: Partial<Arrival> = {}) =>
    admission.admit({
      peer_id: 'p2',
      claim: claimOf(machine),
      address,
      is_dialled: false,
      connected_to: '',
      connected: beside ? { claim: claimOf(beside), address: home, heard_ms: clock.now_ms } : null,
      ...more,
    });
  return { state, clock, admission, arrive };
}

test('a reboot of the same machine does not wait for its old connection to end', () => {
  assert.equal(setUp(original).arrive({ id: 'two', boot_id: 'second' }, home, original), 'admit');
});

test('the recorded boot takes its connection back from a copy', () => {
  const first = { id: '', boot_id: 'first' };
  assert.equal(setUp(first).arrive(first, home, { id: '', boot_id: 'copy' }), 'replace');
});

test('an identity that two nodes share proves nothing', () => {
  const { arrive } = setUp({ id: own.id, boot_id: 'first' });
  assert.equal(arrive({ id: own.id, boot_id: 'second' }, elsewhere), 'refuse');
});

test('without a record in the state, the host that connected last is remembered', () => {
  const { arrive, admission } = setUp(null);
  const copy = { id: 'three', boot_id: 'copy' };
  assert.equal(arrive(original, home), 'admit');
  assert.equal(arrive(copy, elsewhere, original), 'refuse');
  assert.deepEqual(admission.copies(), [
    { node: 'u-n2', name: 'host', ip: '192.0.2.9', machine_id: 'three' },
  ]);
  assert.equal(arrive(copy, elsewhere), 'refuse');
  assert.equal(arrive({ id: 'two', boot_id: 'second' }, elsewhere), 'admit');
});

test('after a cold start, a host without an identity is admitted at a new address if the original stays away', () => {
  const { arrive, clock, admission } = setUp({ id: '', boot_id: 'first' }, { ...own, boot_id: 'next' });
  const rebooted = { id: '', boot_id: 'second' };
  assert.equal(arrive(rebooted, elsewhere), 'refuse');
  assert.deepEqual(admission.copies(), []);
  clock.now_ms += 10_000;
  assert.equal(arrive(rebooted, elsewhere), 'admit');
});

test('a copy is forgotten when it no longer dials', () => {
  const { arrive, clock, admission } = setUp(original);
  arrive({ id: 'three', boot_id: 'copy' }, elsewhere);
  assert.equal(admission.copies().length, 1);
  clock.now_ms += 61_000;
  assert.deepEqual(admission.copies(), []);
});

test('a copy is not advised to give its address to the node', async () => {
  const { state, admission, arrive } = setUp(original, { id: '', boot_id: 'copy' });
  const host = { measures: { hasAddress: async () => false } } as never;
  const fixes = async () =>
    (await addressProblems({ state, host, admission, node_uuid: 'u-n1', hasLeader: () => false })).map(
      ({ fix }) => fix,
    );
  assert.match((await fixes()).join(), /cluster renumber/);
  arrive(original, home, undefined, { connected_to: own.boot_id });
  assert.deepEqual(await fixes(), ['systemctl disable --now skeind']);
});
