/**
 * Decides which node reports a lost quorum, and when. Without a leader nothing can be agreed, so each node
 * decides alone. Pure.
 */
import type { Alert } from '../../../config/alerts/alert-schemas.ts';
import { timeScale } from '../../../config/ha/ha-settings.ts';
import type { Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import type { Facts } from '../problems/facts.ts';
import { complete } from '../problems/find-problems.ts';
import { quorumProblem } from '../problems/kinds/cluster/quorum.ts';
import { calmMs, toAlert } from './review.ts';

/**
 * The number of non-voters that also watch the quorum, so that it is reported even if all voters are down.
 */
const spare_reporters = 2;

/** The nodes that watch the quorum, in the order in which they report: the voters, then a few others. */
export function reporters({ state, voters }: Facts): readonly Node[] {
  const others = state
    .list('nodes')
    .filter((node) => !voters.includes(node) && !node.offline && !isLost(node))
    .sort((a, b) => a.member - b.member);
  return [...voters, ...others.slice(0, spare_reporters)];
}

/**
 * Returns this node's new or resolved alert about the quorum, or null if nothing changes. Among the nodes
 * that reach each other, only the first reporter raises an alert, and the same node resolves it.
 * @param for_ms For how long the leader has been reachable or unreachable. `facts.leader` says which.
 */
export function nextOutage(facts: Facts, for_ms: number, last: Alert | null): Alert | null {
  const scale = timeScale(facts.cluster);
  const serial = (last?.serial ?? 0) + 1;
  const found = quorumProblem(facts);
  const problem = found && complete(found);
  if (last?.resolved_at === null)
    return problem === null && for_ms >= calmMs(0) * scale
      ? { ...last, serial, resolved_at: facts.wall_s }
      : null;
  if (problem === null || for_ms < problem.alert_after_s * 1000 * scale) return null;
  const reporter = reporters(facts).find(({ uuid }) => facts.connected.has(uuid));
  if (reporter?.uuid !== facts.self.uuid) return null;
  return { ...toAlert(problem, Math.round(facts.wall_s - for_ms / 1000)), serial, resolved_at: null };
}
