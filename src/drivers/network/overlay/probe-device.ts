/**
 * A VXLAN device that only counts the test packets of other hosts. The kernel owns the tunnel port, so no
 * program could receive them. It has the identifier 0, which no network has, and neither an address nor a
 * route.
 */
import type { NetworkCommands } from '../namespace.ts';
import { probe_device, tunnel_port } from './names.ts';

export async function removeProbeDevice(host: NetworkCommands): Promise<void> {
  await host.run(['ip', 'link', 'del', 'dev', probe_device], { allow_failure: true });
}

/**
 * Creates the device that counts test packets. The host's nftables rules for the tunnels (host-rules.ts) must
 * be loaded first, because they drop every packet that the device receives.
 */
export async function createProbeDevice(host: NetworkCommands, endpoint: string): Promise<void> {
  await removeProbeDevice(host);
  // The low MTU keeps the device from getting an IPv6 address, which needs an MTU of 1280. It does not limit
  // what the device receives.
  await host.batch('ip', [
    `link add name ${probe_device} mtu 1000 arp off up type vxlan id 0 local ${endpoint} dstport ${tunnel_port} nolearning`,
  ]);
}
