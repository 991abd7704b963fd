/**
 * Completes the UDP checksums of DHCP replies. A packet that never leaves the host keeps an incomplete
 * checksum, and vhost-net passes it to the guest unchanged. DHCP clients that read raw packets, such as
 * FreeBSD's, discard such a packet.
 */
import type { NetworkCommands } from '../namespace.ts';
import { lan_bridge } from '../services/types.ts';

const answers = 'protocol ip u32 match ip protocol 17 0xff match ip sport 67 0xffff';

/**
 * Sets up the completion of checksums in a network's namespace. It is safe to repeat. It never rejects,
 * because most clients accept the replies anyway.
 */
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
