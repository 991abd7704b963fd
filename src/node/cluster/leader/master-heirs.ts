/** Decides from the voters' answers which of them could serve the master IP in the leader's place. Pure. */
import type { MemberId } from '../../../consensus/types.ts';
import type { MasterIpAnswer } from '../../base/peer-calls.ts';

export interface Inquiry {
  readonly leader: MemberId;
  /** A voter that has not answered, such as one of an earlier release, is not known to be able. */
  readonly answers: ReadonlyMap<MemberId, MasterIpAnswer>;
  /** The leader's only trouble is that it reaches no voter over the network of the master IP. */
  readonly is_unreachable: boolean;
  /** The leader has served the address for long, so earlier failures of others belong to another incident. */
  readonly has_served: boolean;
}

export function ableVoters({ leader, answers, is_unreachable, has_served }: Inquiry): ReadonlySet<MemberId> {
  if (is_unreachable && [...answers.values()].some(({ reached }) => reached?.includes(leader)))
    return new Set();
  const sound = [...answers].filter(([, { problem }]) => problem === '');
  const isConnected = (id: MemberId, { reached }: MasterIpAnswer): boolean => {
    if (reached !== null && reached.length > 0) return true;
    // Reaching nobody proves nothing if nobody else is on that network, or if the voter cannot test it.
    return !is_unreachable && (reached === null || sound.every(([other]) => other === id));
  };
  const able = sound.filter(([id, answer]) => isConnected(id, answer));
  const untried = able.filter(([, { has_failed }]) => !has_failed);
  return new Set((untried.length === 0 && has_served ? able : untried).map(([id]) => id));
}
