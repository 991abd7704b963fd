/** Each action of the cluster pages submits the same opcodes as the command that it shows. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { rowsHandler, startFakeAgent } from '../../cli/testing/fake-agent.ts';
import { because } from '../../src/errors/error-info.ts';
import type { Plan } from '../../src/node/services/api/plan-types.ts';
import type { ClusterApi } from '../../src/node/services/rapi/cluster-api.ts';
import { QueryArgs, type RapiRequest } from '../../src/node/services/rapi/request.ts';
import { route } from '../../src/node/services/rapi/resources.ts';
import { opcodes } from '../../src/ops/opcodes/registry.ts';
import type { Action, Op } from '../../ui/actions/action.ts';
import { overridesOf, withOverride } from '../../ui/actions/overrides.ts';
import { assignNodes } from '../../ui/groups/actions.ts';
import { addImage, removeImage } from '../../ui/images/actions.ts';
import { balanceRequest, drainRequest, rebootRequest } from '../../ui/maintenance/plan-requests.ts';
import * as networks from '../../ui/networks/actions.ts';
import * as nodes from '../../ui/nodes/actions.ts';
import { replaceReplica } from '../../ui/storage/actions.ts';
import { assertEquivalent } from './equivalence.ts';

const [web, n1, n2] = ['web', 'n1', 'n2'].map((name) => ({ name, uuid: name }));
const move = { instance: web, from: n1, to: n2, how: 'migrates', warning: null, mib: 64, down_s: 0 };
const plans: Readonly<Record<string, unknown>> = {
  'evacuation.plan': { plan: { node: n1, moves: [move], copies: [], stuck: [] }, refused: null },
  'balance.plan': { plan: { groups: [{ moves: [move] }] } },
  'maintenance.plan': { plan: { groups: [], seconds: 0 } },
};

const agent = await startFakeAgent();
after(() => agent.close());
agent.handle('evacuation.plan', () => plans['evacuation.plan']);
agent.handle('status', () => ({ name: 'n1' }));
const node = { name: 'n1', pinst_list: [], sinst_list: [] };
agent.handle(
  'query',
  rowsHandler({ node: [node], instance: [{ name: 'web' }], group: [{ name: 'default' }] }),
);

/** The CLI spells out more defaults than the pages do, and downloads an image on the node where it runs. */
function parsed(op: Op): unknown {
  const given = op.OP_ID === 'OP_IMAGE_ADD' ? { ...op, node_name: null } : op;
  return [op.OP_ID, opcodes.get(op.OP_ID)!.parse(given)];
}

const subnets = { network: '192.0.2.0/24', gateway: '192.0.2.1', network6: '2001:db8::/64', gateway6: '' };
const actions: readonly Action[] = [
  nodes.undrainNode('n1', true, true),
  nodes.undrainNode('n1', false, false),
  nodes.setOffline('n1', true),
  nodes.setOffline('n1', false),
  nodes.moveReplicas('n1', 2),
  nodes.powerCycleNode('n1', ['web'], true),
  nodes.removeNode('n1'),
  networks.addNetwork({ name: 'lan', ...subnets, reserved: '192.0.2.5, 192.0.2.8-192.0.2.9' }),
  networks.connectNetwork('lan', { group: 'default', mode: 'bridged', link: 'br1', vlan: '7' }),
  networks.addNetwork(
    { name: 'lan', ...subnets, reserved: '' },
    { group: 'default', mode: 'bridged', link: 'br1', vlan: '' },
  ),
  networks.removeNetwork('lan', ['default']),
  addImage('debian', 'https://images.example.org/a.qcow2?x=1&y=2', 'ab'.repeat(32)),
  removeImage('debian'),
  replaceReplica('web', 'n2'),
  ...overridesOf(
    nodes.removeNode('n1'),
    because('node-has-only-copies', { kinds: ['backups', 'images'] }),
  ).map((each) => withOverride(nodes.removeNode('n1'), each)),
  ...[
    nodes.setOffline('n1', true),
    assignNodes('default', ['n1']),
    networks.connectNetwork('lan', { group: 'default', mode: 'bridged', link: 'br1', vlan: '' }),
  ].flatMap((action) => overridesOf(action, because('other')).map((each) => withOverride(action, each))),
];

for (const action of actions) test(action.title, () => assertEquivalent(agent, action, parsed));

for (const request of [
  drainRequest('n1', true),
  drainRequest('n1', false, 'stop'),
  balanceRequest('default', true),
  rebootRequest({ nodes: ['n1', 'n2'], group: '', parallel: '2', offline: true, reboot_by: 'manual' }),
  rebootRequest({ nodes: [], group: 'default', parallel: '', offline: false, reboot_by: 'script' }),
])
  test(request.url, async () => {
    const [path = '', query = ''] = request.url.split('?');
    const cluster = { call: async (method: string) => plans[method] } as unknown as ClusterApi;
    const asked = { query: new QueryArgs(query) } as RapiRequest;
    const plan = (await route('GET', path).resource.answer(asked, cluster)) as Plan;
    // The command computes its own plan, so the planned moves are compared separately.
    const { skein_moves, ...op } = plan.op;
    assert.deepEqual(skein_moves, path.endsWith('maintenance') ? undefined : [['web', 'n1', 'n2']]);
    const action = {
      title: '',
      verb: '',
      commands: [request.command(plan)],
      jobs: [[{ ...op, ...request.parameters }]],
    };
    await assertEquivalent(agent, action, parsed);
  });
