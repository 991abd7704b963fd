/** The schemas of networks, as they appear in commands. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { checkMacPrefix } from '../validate.ts';

/** The basic fields of a network. `checkNetwork` checks that they are consistent with each other. */
export const network_fields = {
  name: is.name,
  /** An IPv4 prefix such as `10.0.0.0/8`. A network has this, `network6`, or both. */
  network: z.nullable(is.name),
  gateway: z.nullable(is.ip),
  network6: z.nullable(is.name),
  gateway6: z.nullable(is.ip),
  /** The prefix of MAC addresses generated for its NICs; null for the cluster's. */
  mac_prefix: z.nullable(is.checked(checkMacPrefix)),
};

const port = z.int().min(1).max(65_535);
/** Connections to `port` of the master IP go to an address in a private network. */
export const forward = z.strictObject({
  protocol: z.enum(['tcp', 'udp']),
  port,
  address: is.ip,
  target_port: port,
});

/**
 * The optional services of a network, which need feature level 4. A field that is off or empty is not stored.
 */
export const service_fields = {
  /** The security groups of all its NICs. */
  firewall: z.array(is.name).max(16),
  source_check: z.boolean(),
  dhcp: z.boolean(),
  /**
   * The DNS servers that resolve all names except those of instances. The default is the host's own name
   * servers.
   */
  dns_servers: z.array(is.ip).max(8),
  dns_domain: is.hostName,
  mtu: z.int().min(1_280).max(65_000),
  /** The VXLAN identifier. Only a private network has one, and it never changes. */
  vni: z.int().min(1).max(0xff_ffff),
  nat: z.boolean(),
  forwards: z.array(forward).max(256),
};
const { vni: _vni, forwards: _forwards, ...changeable } = service_fields;
/** What `network-set` can replace. An empty domain and an MTU of 0 restore the defaults. */
export const service_changes = is.optional({
  ...changeable,
  dns_domain: changeable.dns_domain.or(z.literal('')),
  mtu: changeable.mtu.or(z.literal(0)),
});
export const default_dns_domain = 'internal';
/** VXLAN over IPv4 takes 50 of Ethernet's 1500 bytes. */
export const default_overlay_mtu = 1_450;
/** The NIC mode with which a private (VXLAN) network is connected to node groups. Users cannot choose it. */
export const overlay_mode = 'overlay';

export const gateway_keys = ['gateway', 'gateway6'] as const;
export type GatewayKey = (typeof gateway_keys)[number];
/**
 * The gateways of a private network that guests do not get as their default route. It needs feature level 5.
 */
export const no_route = z.exactOptional(z.array(z.enum(gateway_keys)).max(gateway_keys.length));

export const ranges = z.array(is.name).max(limits.reserved_ranges);
export const newNetwork = z.strictObject({
  uuid: is.id,
  tags: is.tags,
  ...network_fields,
  ...is.optional(service_fields),
  no_route,
  /**
   * Addresses of either family that instances may not get: `FIRST` or `FIRST-LAST`, sorted, and never
   * adjacent.
   */
  reserved: ranges,
});
