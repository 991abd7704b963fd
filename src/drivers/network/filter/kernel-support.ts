/** Finds out how this host's kernel can track the connections that cross a bridge. */
import { existsSync } from 'node:fs';
import { requireProgram } from '../../process/program-path.ts';
import { DriverError } from '../../types.ts';
import { run } from '../host-commands.ts';
import type { TrackingFamily } from './ruleset.ts';

let known: TrackingFamily | undefined;

/**
 * Tries which nftables family can track bridged connections: `bridge`, or `inet` if br_netfilter is already
 * loaded. Skein never loads br_netfilter, because that would show all bridged traffic to the host's own
 * firewall.
 */
async function findFamily(): Promise<TrackingFamily> {
  const nft = await requireProgram('nft');
  const probe = async (family: TrackingFamily): Promise<TrackingFamily> => {
    await run('unshare', '--net', nft, `table ${family} probe { chain probe { ct count over 1 drop; }; }`);
    return family;
  };
  return probe('bridge')
    .catch((error: Error) => (existsSync('/proc/sys/net/bridge') ? probe('inet') : Promise.reject(error)))
    .catch((error: Error) => {
      throw new DriverError(
        'unsupported',
        `this host cannot filter a NIC: ${error.message}`,
        'modprobe -a nf_conntrack_bridge nft_ct nft_connlimit',
      );
    });
}

export async function trackingFamily(): Promise<TrackingFamily> {
  known ??= await findFamily();
  return known;
}

/**
 * Checks that this host can filter NICs. The result is not cached, because kernel modules may have been
 * loaded or removed.
 * @throws DriverError
 */
export async function checkCanFilter(): Promise<void> {
  await findFamily();
}
