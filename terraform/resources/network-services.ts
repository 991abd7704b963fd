/** The attributes of `skein_network` for filters, DHCP and private networks. This module does no I/O. */

import { addressValue, prefixRange } from '../../src/config/networks/addresses.ts';
import { type Attributes, flag, integer, list, set, text, type Values } from '../model/attributes.ts';
import { changedKeys } from '../model/compare.ts';

/** These attributes have no default, so that a configuration which omits them does not turn them off. */
export const service_attributes: Attributes = {
  firewall: set('The names of the security groups of all its NICs.', { chosen: true, refers: ['firewall'] }),
  source_check: flag('Lets guests send only from their own addresses. It is on in a new private network.', {
    chosen: true,
  }),
  dhcp: flag('Serves DHCP and DNS to its guests.', { chosen: true }),
  dns_servers: list('The name servers for other names. With `[]`, each host uses its own.', { chosen: true }),
  dns_domain: text('The domain of its instances, or `""` for `internal`.', { chosen: true }),
  mtu: integer('The MTU of its guests, or 0 for the default.', { chosen: true }),
  nat: flag('Lets the guests of a private network reach the outside.', { chosen: true }),
};

/** The default values of a new network. */
export const initialServices = (overlay: boolean): Values => ({
  firewall: [],
  source_check: overlay,
  dhcp: false,
  dns_servers: [],
  dns_domain: '',
  mtu: 0,
  nat: false,
});

/** Only what differs is sent, because these parameters need `cluster:modify` and feature level 4. */
export function serviceChanges(present: Values, wanted: Values): Values {
  const keys = changedKeys(service_attributes, present, wanted).filter((key) => wanted[key] != null);
  return Object.fromEntries(keys.map((key) => [`skein_${key}`, wanted[key]]));
}

/**
 * Returns the gateway, or null if it is the automatic gateway of a private network, which is the first
 * address of its subnet.
 */
export function ownGateway(subnet: string | null, gateway: string | null): string | null {
  return subnet && gateway && addressValue(gateway) === prefixRange(subnet)!.first + 1n ? null : gateway;
}
