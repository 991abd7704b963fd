/** Collects what a member knows at this moment into the view that predictions take. */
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
