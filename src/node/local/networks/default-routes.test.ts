import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cloud_init_params } from '../../../config/instances/os-parameters.ts';
import type { Nic } from '../../../config/model.ts';
import { attachmentOf, preferredAddress, withheldGateways } from '../../../config/networks/way-out.ts';
import { accept, refuses } from '../../../config/testing/fixtures.ts';
import {
  clusterSet,
  connect,
  forwardAdd,
  guestAdd,
  level4With,
  networkAdd,
  networkSet,
  nic,
  overlayAdd,
} from '../../../config/testing/guest-networks.ts';
import { planRoutes } from '../../../ops/opcodes/network/default-routes.ts';
import { seedFiles, withNetworkSettings } from '../guests/cloud-init.ts';
import { nicSpecs } from '../guests/guest-spec.ts';
import { createPlans } from './plans.ts';

const back = nic({}, 'back', '10.10.0.5');
const nat = nic({}, 'nat', '10.20.0.5');
const lan = nic({}, 'lan', '10.30.0.5');
const storage = nic({}, 'storage', '10.40.0.5');
const stateOf = (...nics: readonly Nic[]) =>
  level4With(
    overlayAdd('back', { dhcp: true }),
    overlayAdd('nat', { network: '10.20.0.0/24', dhcp: true, nat: true }),
    networkAdd('lan', { network: '10.30.0.0/24', gateway: '10.30.0.1', dhcp: true }),
    networkAdd('storage', { network: '10.40.0.0/24' }),
    connect('lan'),
    connect('storage'),
    guestAdd('a', ...nics),
  );

/**
 * Returns whether the network `back`, which has no NAT, gives the guest a default route and a name server.
 * DHCP, cloud-init and OS scripts must agree on that.
 */
function givenByBack(state: ReturnType<typeof stateOf>): readonly boolean[] {
  const instance = state.list('instances')[0]!;
  const node_uuid = instance.owner.node;
  const { no_route, withheld } = createPlans({ state, node_uuid, leader: () => null }).network('back')!.dhcp!;
  const by_dhcp = [
    !no_route && !withheld?.gateway.includes(back.mac),
    !withheld?.name_server.includes(back.mac),
  ];
  const nics = nicSpecs(state, instance, node_uuid).map((spec) =>
    withNetworkSettings(spec, state.get('networks', spec.network?.uuid ?? '')),
  );
  for (const osparams of [{}, { [cloud_init_params.network]: 'every-boot' }]) {
    const text = seedFiles({ uuid: 'a', name: 'a', nics }, osparams)['network-config']!;
    assert.deepEqual([/"gateway4?":"10.10.0.1"/.test(text), text.includes('["10.10.0.1"]')], by_dhcp);
  }
  const at = instance.nics.findIndex(({ mac }) => mac === back.mac);
  assert.equal(!withheldGateways(state, instance.nics)[at]!.includes('gateway'), by_dhcp[0]);
  return by_dhcp;
}

test('a network without a way out leaves the route and the name server to one that has it', () => {
  for (const nics of [
    [back, nat],
    [back, lan],
    [lan, back],
    [nic({}), back],
  ])
    assert.deepEqual(givenByBack(stateOf(...nics)), [false, false]);
  for (const nics of [[back], [back, storage]]) assert.deepEqual(givenByBack(stateOf(...nics)), [true, true]);
});

test('the target of a port forward keeps its route', () => {
  const state = stateOf(back, lan);
  accept(state, forwardAdd('back', 8080, back.ip!));
  assert.deepEqual(givenByBack(state), [true, false]);
});

test('from level 5, the route can be removed until a gateway is set', () => {
  const state = stateOf(back);
  const network = () => state.get('networks', 'back')!;
  assert.match(planRoutes(network(), { gateway: null }, ['gateway'], 4).warnings.join(), /level 5/);
  const { no_route = [] } = planRoutes(network(), { gateway: null }, ['gateway'], 5);
  const remove = networkSet('back', { changes: { no_route } });
  refuses(state, remove, 'invalid', /level 5/);
  for (const command of [clusterSet({ feature_level: 5 }), remove]) accept(state, command);
  assert.deepEqual(givenByBack(state), [false, true]);
  refuses(state, clusterSet({ feature_level: 4 }), 'in-use', /default route/);
  assert.equal(planRoutes(network(), { mtu: 1400 }, [], 5).no_route, undefined);
  assert.deepEqual(planRoutes(network(), { gateway: '10.10.0.1' }, [], 5).no_route, []);
  accept(state, networkSet('back', { changes: { no_route: [] } }));
  assert.deepEqual(givenByBack(state), [true, true]);
});

test('the reported address is the easiest to reach', () => {
  const state = stateOf();
  const all = [back, nat, storage, lan].map((each) => attachmentOf(state, each));
  assert.deepEqual(
    [0, 1, 2, 3, 4].map((count) => preferredAddress(all.slice(0, count))),
    [null, back.ip, nat.ip, storage.ip, lan.ip],
  );
});
