/**
 * Reports the problems that the background health checks (probes) of the nodes have found. This file does no
 * I/O.
 */
import type { Node } from '../../../config/model.ts';
import type { HostProblem, HostProblemKind } from '../../../ops/host-problems.ts';
import { uplinkKey } from '../../../ops/planning/requirements.ts';
import { type Facts, type Finding, reportOf } from './facts.ts';
import { type NodeProblem, networkProblemId, networkProblems } from './network-problems.ts';

/**
 * The summary for each kind of problem. The summaries name no other object, because some readers may only see
 * the node.
 */
export const probe_summaries: Readonly<Record<HostProblemKind, string>> = {
  'start-check-failing': 'lacks something that instances need',
  'path-failing': 'has a network or storage path that does not work',
  'host-changed': 'differs from what the cluster expects of it',
  'directory-nearly-full': 'is running out of space',
  'work-stalled': 'has work that makes no progress',
  'writes-at-risk': 'has disks whose writes may not be durable',
  'data-directory-restored': 'was started with an old copy of its data directory',
  'service-failing': 'has a service that has failed',
};

export const probeProblemId = ({ name }: Node, { kind, id }: HostProblem): string => `${kind}/${name}/${id}`;

function toFinding(node: Node, problem: HostProblem, at: number): Finding {
  const { name } = node;
  const { kind, severity, text, remedy } = problem;
  return {
    id: probeProblemId(node, problem),
    kind,
    severity,
    subject: { type: 'node', name },
    // Use a generic summary for an unknown kind, because a node that runs a later release may report further
    // kinds.
    text: `Node ${name} ${probe_summaries[kind] ?? 'has a problem'}.`,
    detail: `It ${text}.`,
    next: remedy,
    restricted: { id: `${kind}/${name}/${at}`, next: 'Ask an administrator of the cluster for the cause.' },
    command: 'skein cluster verify',
    since: null,
    alert_after_s: 30,
  };
}

export function probeProblems(facts: Facts): readonly Finding[] {
  // Failed paths to a node that is down or shutting down are ignored, because that node is reported by
  // itself.
  const isUp = (node: Node | undefined): boolean =>
    node !== undefined && node.returns === undefined && reportOf(facts, node) !== undefined;
  const all = facts.state
    .list('nodes')
    .filter(isUp)
    .flatMap((node) =>
      (reportOf(facts, node)?.probes?.problems ?? [])
        .filter(({ is_hint }) => !is_hint)
        .filter(({ peer }) => peer === undefined || isUp(facts.state.get('nodes', peer)))
        .map((problem, at) => ({ node, problem, at })),
    );
  const { findings, others } = networkProblems(facts, all, isUp);
  const causeOf = sharedSwitches(all, others);
  return [
    ...findings,
    ...others.map((one) => ({ ...toFinding(one.node, one.problem, one.at), causes: causeOf(one) })),
  ];
}

/**
 * A failed switch cuts off the same bridge on several nodes, and often the primary network too. The returned
 * function gives the `causes` of a bridge problem, so that all of them are listed as one failure.
 */
function sharedSwitches(
  all: readonly NodeProblem[],
  listed: readonly NodeProblem[],
): (one: NodeProblem) => readonly string[] {
  const without_primary = new Set(
    all.filter(({ problem }) => problem.network?.name === 'primary').map(({ node }) => node),
  );
  const by_bridge = Map.groupBy(
    listed.filter(({ problem }) => problem.id.startsWith(uplinkKey(''))),
    ({ problem }) => problem.id,
  );
  return (one) => {
    const same = by_bridge.get(one.problem.id) ?? [];
    if (same.length > 0 && without_primary.has(one.node)) return [networkProblemId('primary')];
    const first = same.find(({ node }) => !without_primary.has(node));
    return first === undefined || first === one ? [] : [probeProblemId(first.node, first.problem)];
  };
}
