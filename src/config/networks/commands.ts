/**
 * Exports the commands on networks, and defines which network settings prevent lowering the feature level.
 */

import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { network_commands } from './apply-network.ts';
import { namesRates } from './nic-rates.ts';
import { hasLinkLocalGateway } from './pool.ts';
import { servicesIn } from './services.ts';

export const commands = network_commands;

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  if (level >= 5) return;
  for (const { name, no_route } of draft.values('networks'))
    if (no_route)
      yield [
        7,
        `private networks without a default route; set the ${no_route.join(' and ')} of network ${name} first`,
      ];
  if (level >= 4) return;
  for (const network of draft.values('networks')) {
    const settings = servicesIn(network).join(', ');
    if (network.vni !== undefined) yield [7, `private networks; remove network ${network.name} first`];
    else if (settings !== '')
      yield [7, `these settings of network ${network.name}: ${settings}; remove them first`];
  }
  if (level >= 3) return;
  for (const network of draft.values('networks'))
    if (hasLinkLocalGateway(network)) yield [4, 'link-local IPv6 gateways; change them first'];
  if (allNicParams(draft).some(namesRates))
    yield [7, 'the NIC parameters rate_in and rate_out; change them first'];
}

function allNicParams(draft: Draft): readonly object[] {
  const nics = [...draft.values('instances')].flatMap((instance) => instance.nics);
  const connections = [...draft.values('groups')].flatMap(({ networks = {} }) => Object.values(networks));
  return [...[draft.cluster(), ...nics].map(({ nicparams }) => nicparams), ...connections];
}
