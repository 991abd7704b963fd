/**
 * Connects a network to a node group, or disconnects it. The connection sets the mode, link and VLAN of the
 * network's NICs in that group.
 */

import type { StateView } from '../../../config/api.ts';
import { networkOfNic } from '../../../config/firewall/policy.ts';
import type { LockRequest, Network, NodeGroup, Params } from '../../../config/model.ts';
import { parseRange } from '../../../config/networks/addresses.ts';
import { overlay_mode } from '../../../config/networks/network-schemas.ts';
import { namesRates, onlyRates } from '../../../config/networks/nic-rates.ts';
import { addressesOf, isInNetwork, prefixesOf } from '../../../config/networks/pool.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { networkHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { connection } from '../../hooks/hook-subjects.ts';
import { flag, name, nullable, oneOf, optional, parser, text } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  cluster_shared,
  clusterOf,
  findGroup,
  groupLock,
  needGroup,
  needNetwork,
  networkLock,
} from '../common/lookup.ts';
import { checkNicParams, checkVlan, mergeParams, nic_modes } from '../common/param-check.ts';
import { refuseEarly } from '../common/refusals.ts';
import { checkNicRates } from '../instance/nic-check.ts';

const both = { group_name: name, network_name: name };
const parseConnect = parser({
  ...both,
  // The mode of a private (overlay) network is accepted too, so that its connection can be repeated to set
  // rate limits.
  network_mode: { ...oneOf(...nic_modes, overlay_mode), expected: oneOf(...nic_modes).expected },
  network_link: name,
  network_vlan: optional(text, ''),
  skein_rate_in: nullable(text),
  skein_rate_out: nullable(text),
  conflicts_check: optional(flag, true),
});
const parseDisconnect = parser(both);

type Both = ReturnType<typeof parseDisconnect>;

function locks({ group_name, network_name }: Both, state: StateView): readonly LockRequest[] {
  return [
    cluster_shared,
    groupLock(findGroup(state, group_name)?.uuid ?? group_name, true),
    networkLock(state, network_name, false),
  ];
}

/** Returns the rate limits that the request sets. An existing connection keeps its other limits. */
function ratesOf(given: Pick<ReturnType<typeof parseConnect>, 'skein_rate_in' | 'skein_rate_out'>): Params {
  // Both parameters are missing in a job that an older release has accepted.
  const { skein_rate_in: rate_in = null, skein_rate_out: rate_out = null } = given;
  return checkNicParams({ ...(rate_in !== null && { rate_in }), ...(rate_out !== null && { rate_out }) });
}

export const networkConnect: Opcode<ReturnType<typeof parseConnect>> = {
  id: 'OP_NETWORK_CONNECT',
  version: 1,
  rights: 'cluster',
  hooks: networkHooks('network-connect', {
    subject: connection,
    pre: 'nodes',
    post: 'nodes',
    env: paramEnv(
      {
        GROUP_NETWORK_MODE: 'network_mode',
        GROUP_NETWORK_LINK: 'network_link',
        GROUP_NETWORK_VLAN: 'network_vlan',
      },
      { network_vlan: '' },
    ),
  }),
  parse(input) {
    const given = parseConnect(input);
    checkVlan(given.network_vlan);
    ratesOf(given);
    return given;
  },
  summary: ({ network_name }) => summary('OP_NETWORK_CONNECT', network_name),
  locks,
  async run(ctx: RunContext, { group_name, network_name, conflicts_check, ...given }) {
    const link = { mode: given.network_mode, link: given.network_link, vlan: given.network_vlan };
    const plan = await ctx.learn('plan', () => {
      const group = needGroup(ctx.state, group_name);
      const network = needNetwork(ctx.state, network_name);
      const before = group.networks?.[network.uuid];
      if (before === undefined && conflicts_check) refuseAddressConflicts(ctx.state, network, group);
      const rates = mergeParams(onlyRates(before ?? {}), ratesOf(given));
      checkNicRates(clusterOf(ctx.state), null, [{ nicparams: { ...link, ...rates }, network: null }]);
      refuseEarly(ctx, {
        type: 'network-connect',
        time: ctx.wall(),
        uuid: network.uuid,
        group: group.uuid,
        nicparams: { ...link, ...rates },
      });
      const connected = before !== undefined;
      return { uuid: network.uuid, group: group.uuid, connected, ...(namesRates(rates) && { rates }) };
    });
    const { uuid, group } = plan;
    const nicparams = { ...link, ...plan.rates };
    await ctx.commit('connect', [{ type: 'network-connect', time: ctx.wall(), uuid, group, nicparams }]);
    if (plan.connected && !namesRates(ratesOf(given)))
      await ctx.log(`network ${network_name} is already connected to group ${group_name}`, 'warning');
    return null;
  },
};

export const networkDisconnect: Opcode<Both> = {
  id: 'OP_NETWORK_DISCONNECT',
  version: 1,
  rights: 'cluster',
  hooks: networkHooks('network-disconnect', { subject: connection, pre: 'nodes', post: 'nodes' }),
  parse: parseDisconnect,
  summary: ({ network_name }) => summary('OP_NETWORK_DISCONNECT', network_name),
  locks,
  async run(ctx: RunContext, { group_name, network_name }) {
    const plan = await ctx.learn('plan', () => {
      const group = needGroup(ctx.state, group_name);
      const { uuid } = needNetwork(ctx.state, network_name);
      return { uuid, group: group.uuid, connected: group.networks?.[uuid] !== undefined };
    });
    const { uuid, group } = plan;
    await ctx.commit('disconnect', [{ type: 'network-disconnect', time: ctx.wall(), uuid, group }]);
    if (!plan.connected)
      await ctx.log(`network ${network_name} was not connected to group ${group_name}`, 'warning');
    return null;
  },
};

function overlap(one: Network, other: Network): boolean {
  return prefixesOf(one).some((a) => prefixesOf(other).some((b) => a.first <= b.last && b.first <= a.last));
}

/**
 * Refuses the connection if an instance in the group uses an address of the network without being in it. The
 * pool could assign that address to another instance.
 */
function refuseAddressConflicts(state: StateView, network: Network, group: NodeGroup): void {
  // A NIC in a network has only addresses of that network, so only overlapping networks and NICs without a
  // network can conflict.
  const overlapping = state
    .list('networks')
    .filter((other) => other.uuid !== network.uuid && other.vni === undefined && overlap(network, other));
  const suspects = new Set([
    ...state.find('instances', 'unmanaged'),
    ...overlapping.flatMap(({ uuid }) => state.find('instances', `network ${uuid}`)),
  ]);
  const found = [...suspects]
    .filter(({ primary_node }) => state.get('nodes', primary_node)?.group === group.uuid)
    .flatMap(({ name: instance, nics }) =>
      nics
        .filter((nic) => nic.network !== network.uuid && networkOfNic(state, nic)?.vni === undefined)
        .flatMap(addressesOf)
        .filter((ip) => isInNetwork(network, parseRange(ip)!))
        .map((ip) => `${ip} (instance ${instance})`),
    );
  if (found.length === 0) return;
  throw new OpError(
    'OpPrereqError',
    `addresses of network ${network.name} are used by NICs that are not in the network: ${found.slice(0, 10).join(', ')}; reserve them and connect with --no-conflicts-check, or change these NICs`,
    'wrong_state',
  );
}
