/** The types of the handlers that answer the calls of a paired cluster (site). */

import type { Site } from '../../../config/sites/site.ts';
import type { Member } from '../../base/member-types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { CallParams, CallResult, SiteCall } from './protocol.ts';

export interface SiteWorld
  extends ActionWorld,
    Pick<Member, 'leader' | 'placement' | 'liveNodes' | 'readBarrier' | 'seal' | 'inspectStandbys'> {
  /** Waits, with a short timeout, until this node has applied everything that the leader has committed. */
  catchUp(): Promise<void>;
  readonly requests: Pick<Member['requests'], 'run'>;
}

/**
 * Handles one call of another site. The site is already authenticated, paired and not paused, and the
 * parameters are valid. A call may arrive twice, possibly at two different nodes. The message of a thrown
 * error is sent to the other site.
 */
export type SiteHandler<C extends SiteCall> = (
  world: SiteWorld,
  site: Site,
  params: CallParams<C>,
) => Promise<CallResult<C>>;

export type SiteHandlers = { readonly [C in SiteCall]: SiteHandler<C> };
