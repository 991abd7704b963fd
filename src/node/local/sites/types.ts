/** What answers the calls of another site. */

import type { Site } from '../../../config/sites/site.ts';
import type { Member } from '../../base/member-types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { CallParams, CallResult, SiteCall } from './protocol.ts';

export interface SiteWorld
  extends ActionWorld,
    Pick<Member, 'leader' | 'placement' | 'liveNodes' | 'readBarrier' | 'seal' | 'inspectStandbys'> {
  /** A read barrier with a short timeout. */
  catchUp(): Promise<void>;
  readonly requests: Pick<Member['requests'], 'run'>;
}

/**
 * The site is authenticated, paired and not paused, and the parameters are valid. A call may arrive twice,
 * also at two nodes. The other site sees the message of an error.
 */
export type SiteHandler<C extends SiteCall> = (
  world: SiteWorld,
  site: Site,
  params: CallParams<C>,
) => Promise<CallResult<C>>;

export type SiteHandlers = { readonly [C in SiteCall]: SiteHandler<C> };
