import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { bmcError } from '../../../drivers/power/bmc/protocol.ts';
import { isPowered, outOfBand, powerOff } from './out-of-band.ts';
import { serveRelayed } from './routes.ts';

const url = 'ipmi://192.0.2.9';
const bmc = { protocol: 'ipmi', host: '192.0.2.9', ip: '192.0.2.9', port: 623, user: 'a', password: 'x' };
const machines = ['00112233-4455-6677-8899-aabbccddeeff', '9f3a1c52-7be4-4d08-a6c1-25e0d9b7f481'];

/** Three hosts, of which the first has a BMC that says "off". Only the hosts in `reaching` reach it. */
function cluster(reaching, { uuid = machines[0], is_relay_lost = (_request) => false } = {}) {
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: 1, changes: { feature_level: 6 } },
    { type: 'node-bmc', time: 1, uuid: 'node-1', bmc },
  );
  for (const [at, id] of machines.entries())
    accept(state, {
      type: 'node-boot',
      time: 1,
      uuid: `node-${at + 1}`,
      boot: 5,
      machine: { id, boot_id: id },
    });
  const actions = [];
  function on(node_uuid) {
    const answering = (value) => async () => {
      if (!reaching.includes(node_uuid)) throw bmcError('unreachable', 'it does not answer');
      return value;
    };
    const driver = {
      systemUuid: answering(uuid),
      isPowered: answering(false),
      act: async (_bmc, action) => actions.push(`${action} from ${node_uuid}`),
    };
    async function ask(via, _method, request) {
      const answer = await serveRelayed(on(via), request);
      if (is_relay_lost(request)) throw new Error('the call timed out');
      return answer;
    }
    return { state, node_uuid, ask, unseal: (text) => text, drivers: { power: { bmc: driver } } };
  }
  return { on, actions };
}

const cycle = (boot = 5) => ({
  node: 'node-1',
  program: url,
  command: 'power-cycle',
  boot,
  timeout_ms: 1000,
});

test('a host that cannot reach a BMC asks through another host', async () => {
  const { on, actions } = cluster(['node-3']);
  for (const asker of ['node-1', 'node-2']) assert.equal(await isPowered(on(asker), url, 'node1'), false);
  await outOfBand(on('node-2'), cycle());
  assert.deepEqual(await outOfBand(on('node-2'), cycle(4)), { ran: false, payload: null });
  assert.deepEqual(actions, ['power-cycle from node-3']);
});

test('a BMC that no host reaches, or whose answer is lost, does not count as off', async () => {
  await assert.rejects(isPowered(cluster([]).on('node-2'), url, 'node1'), /asked from node2, node3/);
  const { on } = cluster(['node-3'], { is_relay_lost: () => true });
  await assert.rejects(isPowered(on('node-2'), url, 'node1'), /does not answer/);
});

test('a command whose answer is lost is not sent again through another host', async () => {
  const is_relay_lost = ({ params }) => params.command === 'power-cycle';
  const { on, actions } = cluster(['node-1', 'node-2', 'node-3'], { is_relay_lost });
  await assert.rejects(outOfBand(on('node-1'), cycle()), /timed out/);
  assert.equal(actions.length, 1);
});

test('the BMC of another host gives no evidence, and gets no command', async () => {
  const { on, actions } = cluster(['node-3'], { uuid: machines[1] });
  await assert.rejects(isPowered(on('node-3'), url, 'node1'), /belongs to the host of node node2/);
  await assert.rejects(outOfBand(on('node-3'), cycle()), /belongs to the host of node node2/);
  assert.deepEqual(actions, []);
});

test('a node that comes back while a route to its BMC is sought is not switched off', async () => {
  let is_back = false;
  const { on, actions } = cluster(['node-3'], {
    is_relay_lost: () => {
      is_back = true;
      return false;
    },
  });
  const confirm = () => assert.ok(!is_back, 'the node is back');
  await assert.rejects(powerOff(on('node-2'), url, 'node1', 1000, confirm), /the node is back/);
  assert.deepEqual(actions, []);
  await powerOff(on('node-2'), url, 'node1', 1000, () => undefined);
  assert.deepEqual(actions, ['power-off from node-3']);
});
