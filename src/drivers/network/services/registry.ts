/**
 * Creates the services that a host runs for guest networks, in the order in which they are set up: the tunnel
 * of a private network, and the DHCP and DNS server.
 */
import type { ProcessKeeper } from '../../process/types.ts';
import { DhcpService } from '../dhcp/dhcp-service.ts';
import { OverlayService } from '../overlay/overlay-service.ts';
import type { RegisteredService } from './sites.ts';

export function createNetworkServices(keeper: ProcessKeeper): readonly RegisteredService[] {
  return [
    { name: 'the tunnel', essential: true, service: new OverlayService() },
    { name: 'the DHCP server', essential: false, service: new DhcpService(keeper) },
  ];
}
