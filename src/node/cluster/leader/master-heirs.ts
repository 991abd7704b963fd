/**
 * A pure function that decides, from the answers of the Raft voters, which of them could serve the master IP
 * instead of the leader.
 */
import type { MemberId } from '../../../consensus/types.ts';
import type { MasterIpAnswer } from '../../base/peer-calls.ts';

export interface Inquiry {
  readonly leader: MemberId;
  /**
   * The voters' answers. A voter that has not answered, such as one with an earlier release, is not
   * considered able to serve.
   */
  readonly answers: ReadonlyMap<MemberId, MasterIpAnswer>;
  /** True if the leader's only problem is that it reaches no voter over the network of the master IP. */
  readonly is_unreachable: boolean;
  /**
   * True if the leader has served the address for a long time. Earlier failures of other voters then belong
   * to another incident, and do not exclude them.
   */
  readonly has_served: boolean;
}

export function ableVoters({ leader, answers, is_unreachable, has_served }: Inquiry): ReadonlySet<MemberId> {
  if (is_unreachable && [...answers.values()].some(({ reached }) => reached?.includes(leader)))
    return new Set();
  const sound = [...answers].filter(([, { problem }]) => problem === '');
  const isConnected = (id: MemberId, { reached }: MasterIpAnswer): boolean => {
    if (reached !== null && reached.length > 0) return true;
    // A voter that reaches no other voter is still accepted if no other candidate is on that network, or if
    // it cannot run the test.
    return !is_unreachable && (reached === null || sound.every(([other]) => other === id));
  };
  const able = sound.filter(([id, answer]) => isConnected(id, answer));
  const untried = able.filter(([, { has_failed }]) => !has_failed);
  return new Set((untried.length === 0 && has_served ? able : untried).map(([id]) => id));
}
