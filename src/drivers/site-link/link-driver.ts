/**
 * Creates the driver for the TLS link between sites, which are two clusters that are paired for replication.
 */

import type { HostPort } from '../../text/host-port.ts';
import { callOver, openSocket } from './connect.ts';
import { listen } from './listen.ts';
import type { SiteLinkDriver } from './types.ts';

export function createSiteLinkDriver(place: HostPort, tick_ms = 1_000): SiteLinkDriver {
  return {
    listen: (service) => listen(place, service, tick_ms),
    connect: async (address, key) => callOver(await openSocket(address, key), tick_ms),
  };
}
