/**
 * A packet that never leaves the host keeps an incomplete UDP checksum, and vhost-net passes it on as it is.
 * DHCP clients that read raw packets, such as FreeBSD's, discard it.
 */
import type { NetworkCommands } from '../namespace.ts';
import { lan_bridge } from '../services/types.ts';

const answers = 'protocol ip u32 match ip protocol 17 0xff match ip sport 67 0xffff';

/** It may be repeated. It never rejects, because most clients accept the answers anyway. */
export async function completeChecksums(namespace: NetworkCommands): Promise<void> {
  try {
    await namespace.batch('tc', [
      `qdisc replace dev ${lan_bridge} clsact`,
      `filter del dev ${lan_bridge} egress`,
      `filter add dev ${lan_bridge} egress ${answers} action csum udp`,
    ]);
  } catch {
    // This kernel lacks act_csum. Turning offloading off is the second choice, because it also slows NAT
    // down.
    await namespace.run(['ethtool', '-K', lan_bridge, 'tx', 'off']).catch(() => undefined);
  }
}
