/**
 * The fixed names and addresses of private networks. Running hosts depend on them, so they must not change.
 */

/**
 * The UDP port of the tunnels. It is not VXLAN's usual port, so that Skein's rules and identifiers never
 * conflict with the site's own VXLANs.
 */
export const tunnel_port = 14_789;
export const tunnel_device = 'skein-vxlan';
export const probe_device = 'skein-probe';

/**
 * The MAC address that the gateways of private networks use in the tunnel. Frames that are sent to it reach
 * the host that serves port forwards, which is the one with the master IP (the leader's address).
 */
export const forwarder_mac = '02:53:4b:00:00:02';
/**
 * The packet mark for the packets that a gateway routes to the holder of the master IP. Marks below 2^31
 * identify bridge ports.
 */
export const to_forwarder_mark = 0x8000_0001;
/** Marks the other packets that a gateway routes, which may also enter the tunnel. */
export const routed_mark = 0x8000_0002;

/**
 * A veth pair, the transit link, joins a network's namespace to the host. This is its end in the namespace.
 */
export const transit_device = 'transit';
export const host_transit_prefix = 'sknat';
export const hostTransitDevice = (vni: number): string => `${host_transit_prefix}${vni}`;

/**
 * The reserved range from which each private network gets its address on the transit link. It has an address
 * for every VXLAN identifier.
 */
export const transit_range = '240.0.0.0/8';
export const host_transit_address = '240.0.0.0';
export const transitAddress = (vni: number): string => `240.${vni >> 16}.${(vni >> 8) & 255}.${vni & 255}`;
