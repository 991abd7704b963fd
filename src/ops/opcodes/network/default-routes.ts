/**
 * Plans whether a private network (which connects guests across hosts through a tunnel) gives its guests a
 * default route. Such a network always has a gateway, because the gateway also serves DHCP and DNS. Only the
 * route through it can be removed.
 */
import { levelHas } from '../../../config/levels.ts';
import type { Network } from '../../../config/model.ts';
import { type GatewayKey, gateway_keys } from '../../../config/networks/network-schemas.ts';

interface RouteChange {
  /** The gateways that give no default route. Undefined if this does not change. */
  readonly no_route?: GatewayKey[];
  readonly warnings: readonly string[];
}

/**
 * Removes the routes of the gateways in `turned_off`. Setting a gateway to any other value restores its
 * route.
 */
export function planRoutes(
  network: Network,
  changes: object,
  turned_off: readonly GatewayKey[],
  level: number,
): RouteChange {
  const before = network.no_route ?? [];
  const no_route = gateway_keys.filter((key) => (key in changes ? turned_off : before).includes(key));
  if (network.vni === undefined || no_route.join() === before.join()) return { warnings: [] };
  if (!levelHas(level, 'a private network without a default route'))
    return {
      warnings: [
        'guests still get a default route, because removing it needs feature level 5; run skein cluster upgrade, and repeat this command',
      ],
    };
  const is_needed = turned_off.includes('gateway') && (network.nat || network.forwards);
  return {
    no_route,
    warnings: is_needed
      ? ['NAT and port forwards now work only for guests in which you add a route yourself']
      : [],
  };
}
