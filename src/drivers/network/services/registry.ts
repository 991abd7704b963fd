/** The services of networks, in the order in which they are set up. */
import type { ProcessKeeper } from '../../process/types.ts';
import type { RegisteredService } from './sites.ts';

export function createNetworkServices(_keeper: ProcessKeeper): readonly RegisteredService[] {
  return [];
}
