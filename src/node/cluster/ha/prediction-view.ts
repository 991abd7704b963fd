/** Collects what this node currently knows into the input for predicting the effects of node failures. */
import type { Member } from '../../base/member-types.ts';
import type { PredictionView } from './outlook.ts';

export function predictionView(member: Member): PredictionView {
  const { leader, configuration } = member.replica.status();
  return {
    state: member.state,
    voters: configuration.voters,
    leader,
    wall_s: member.env.wall_s(),
    live: member.liveNodes(),
    held: member.repairHeld(),
  };
}
