/** What a host needs to know of private networks. Pure. */
import type { Network } from '../../config/model.ts';
import type { OverlayPlan } from '../../drivers/network/overlay/types.ts';
import type { HostView } from './host-view.ts';

export function overlayPlan(_host: HostView, network: Network, vni: number): OverlayPlan {
  return { vni, nat: network.nat === true };
}
