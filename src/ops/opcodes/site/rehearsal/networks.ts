/**
 * Isolates the temporary instances (copies) that a rehearsal of disaster recovery boots. Each network or link
 * of the replicated instances gets a private twin network without NAT, in which the copies keep their
 * addresses.
 */

import type { Command } from '../../../../config/commands.ts';
import { hypervisorHas } from '../../../../config/hypervisors/index.ts';
import type { Network } from '../../../../config/model.ts';
import { addressText, prefixRange } from '../../../../config/networks/addresses.ts';
import { fillNicParams } from '../../../../config/params.ts';
import { rehearsalTag } from '../../../../config/sites/rehearsal.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { clusterOf } from '../../common/lookup.ts';
import type { NicRequest } from '../../instance/instance-spec.ts';

export type NewNetwork = Extract<Command, { type: 'network-add' }>['network'];

/**
 * The subnet of a link without a network is unknown. Its twin only forwards frames, and uses a prefix that is
 * reserved for tests.
 */
const unknown_subnet = { network: '198.18.0.0/24', gateway: null, network6: null, gateway6: null };

/**
 * Returns the last usable address of a prefix, for use as the gateway. A private network always has a
 * gateway, and the default gateway address would collide with that of the first guest.
 */
const lastAddress = (prefix: string | null): string | null =>
  prefix && addressText(prefixRange(prefix)!.last - 1n);

function subnetOf({ network, gateway, network6, gateway6, dns_domain }: Network) {
  return {
    network,
    network6,
    gateway: gateway ?? lastAddress(network),
    gateway6: gateway6 ?? lastAddress(network6),
    dhcp: true,
    ...(dns_domain && { dns_domain }),
  };
}

export const canIsolate = (hypervisor: string): boolean =>
  hypervisorHas(hypervisor, 'filter') || !hypervisorHas(hypervisor, 'network');

/** Returns the twin network of a NIC, and the NIC connected to it. Call it inside `ctx.learn`. */
export function isolate(
  ctx: RunContext,
  site: string,
  nic: NicRequest,
): { nic: NicRequest; network: NewNetwork } {
  const real = ctx.state.get('networks', nic.network ?? '');
  const { link, vlan } = fillNicParams(clusterOf(ctx.state), { nicparams: nic.nicparams });
  const name = `rehearsal.${site}.${real?.name ?? `link-${link}${vlan}`}`.replace(/[^\w.-]/g, '-');
  return {
    nic: { ...nic, network: name, ips: real ? nic.ips : [], nicparams: {} },
    network: {
      ...(real ? subnetOf(real) : unknown_subnet),
      uuid: ctx.draw.uuid(),
      name,
      tags: [rehearsalTag(site)],
      mac_prefix: null,
      reserved: [],
      source_check: false,
    },
  };
}
