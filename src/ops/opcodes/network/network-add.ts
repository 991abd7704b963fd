/**
 * Creates a network. Unlike in Ganeti, a network may be IPv6-only, and its IPv4 prefix may have any length.
 */

import type { Command } from '../../../config/commands.ts';
import { limits } from '../../../config/limits.ts';
import { parseRange } from '../../../config/networks/addresses.ts';
import { checkRanges, isInNetwork, wrongPrefixOrGateway } from '../../../config/networks/pool.ts';
import { checkTag } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { networkHooks } from '../../hooks/declare-hooks.ts';
import { checkParameter, flag, listOf, name, nullable, optional, parser, text } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, findNetwork } from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';
import { checkNetworkName, readMacPrefix } from './network-spec.ts';
import { readServices, service_params } from './service-params.ts';

const parse = parser({
  network_name: name,
  network: nullable(text),
  gateway: nullable(text),
  network6: nullable(text),
  gateway6: nullable(text),
  mac_prefix: nullable(text),
  add_reserved_ips: nullable(listOf(text, limits.reserved_ranges)),
  conflicts_check: optional(flag, true),
  tags: optional(listOf(text, limits.tags_per_object), []),
  ...service_params,
  skein_overlay: optional(flag, false),
});

type NewNetwork = Extract<Command, { type: 'network-add' }>['network'];

interface AddNetwork {
  readonly network: Omit<NewNetwork, 'uuid'>;
  /** If true, the addresses of cluster nodes and the master IP are reserved too. */
  readonly conflicts_check: boolean;
  readonly overlay?: true;
}

export const networkAdd: Opcode<AddNetwork> = {
  id: 'OP_NETWORK_ADD',
  version: 1,
  hooks: networkHooks('network-add'),
  rights: {
    kind: 'network',
    verb: 'create',
    params: ['network', 'gateway', 'network6', 'gateway6', 'mac_prefix', 'add_reserved_ips', 'tags'],
  },
  parse(input) {
    const given = parse(input);
    const { network_name, conflicts_check, add_reserved_ips, gateway, network6, gateway6, tags } = given;
    const { dns_domain, mtu, ...services } = readServices(given);
    const reserved = add_reserved_ips ?? [];
    const network = {
      network: given.network,
      gateway,
      network6,
      gateway6,
      tags,
      name: network_name,
      mac_prefix: readMacPrefix(given.mac_prefix),
      reserved,
      ...services,
      ...(dns_domain && { dns_domain }),
      ...(mtu && { mtu }),
    };
    const check = (parameter: string, problem: string | null | undefined): void =>
      checkParameter(parameter, problem && `OP_NETWORK_ADD: ${problem}`);
    check('network_name', checkNetworkName(network_name));
    const wrong = wrongPrefixOrGateway(network);
    if (wrong !== null) check(wrong.parameter, wrong.text);
    check('add_reserved_ips', checkRanges(network, reserved));
    for (const tag of given.tags) check('tags', checkTag(tag));
    // Hosts are never part of a private (overlay) network, so their addresses cannot conflict with it.
    if (given.skein_overlay) return { network, conflicts_check: false, overlay: true };
    return { network, conflicts_check };
  },
  summary: ({ network }) => summary('OP_NETWORK_ADD', network.name),
  locks: ({ network }) => [cluster_shared, { name: `network/${network.name}`, exclusive: true }],
  async run(ctx: RunContext, { network, conflicts_check, overlay }) {
    const add = { type: 'network-add', ...(overlay && { overlay }) } as const;
    const { uuid, hosts } = await ctx.learn('plan', () => {
      if (findNetwork(ctx.state, network.name))
        throw new OpError('OpPrereqError', `network ${network.name} already exists`, 'already_exists');
      const drawn = ctx.draw.uuid();
      refuseEarly(ctx, { ...add, time: ctx.wall(), network: { ...network, uuid: drawn } });
      return { uuid: drawn, hosts: conflicts_check ? hostsIn(ctx, network) : [] };
    });
    const reserved = [...network.reserved, ...hosts.map(({ ip }) => ip)];
    await ctx.commit('add', [{ ...add, time: ctx.wall(), network: { ...network, uuid, reserved } }]);
    for (const { ip, whose } of hosts) await ctx.log(`reserved ${ip}, the address of ${whose}`);
    return null;
  },
};

/**
 * Returns the addresses of the cluster's hosts that lie in the network. An instance with such an address
 * could not communicate.
 */
function hostsIn(
  { state }: RunContext,
  network: Pick<NewNetwork, 'network' | 'network6'>,
): readonly { readonly ip: string; readonly whose: string }[] {
  const of_nodes = state
    .list('nodes')
    .flatMap((node) =>
      [...new Set([node.primary_ip, node.secondary_ip])].map((ip) => ({ ip, whose: `node ${node.name}` })),
    );
  return [...of_nodes, { ip: clusterOf(state).master_ip, whose: 'the master' }].filter(({ ip }) => {
    const range = parseRange(ip);
    return range !== null && isInNetwork(network, range);
  });
}
