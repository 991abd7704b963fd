/** Collects what this node currently knows into the input for predicting the effects of node failures. */
import type { StateView } from '../../../config/api.ts';
import { cutsAgents } from '../../../ops/host-problems.ts';
import { workingPools } from '../../../ops/planning/node-pools.ts';
import { unmetRequirements } from '../../../ops/planning/obstacles.ts';
import type { Member } from '../../base/member-types.ts';
import type { PredictionView } from './outlook.ts';

/** Returns a text that changes whenever the nodes report other problems that affect a prediction. */
export function reportedObstacles(state: StateView, live: PredictionView['live']): string {
  return [
    ...unmetRequirements(state, (uuid) => live.get(uuid)).map(({ node, key }) => `${node} ${key}`),
    ...[...live].flatMap(([node, { probes }]) =>
      (probes?.problems ?? []).filter(cutsAgents).map(({ id }) => `${node} ${id}`),
    ),
    ...[...live].flatMap(([node, report]) => workingPools(report).map((name) => `${node} ${name}`)),
  ].join();
}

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
