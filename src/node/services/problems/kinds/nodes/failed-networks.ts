/**
 * Reports a failure of the primary or the secondary network between the nodes as one problem, however many
 * pairs of nodes it affects. Pure.
 */
import type { Node } from '../../../../../config/model.ts';
import type { MeshNetwork } from '../../../../../mesh/mesh-types.ts';
import type { HostProblem } from '../../../../../ops/host-problems.ts';
import { clusterSubject, type Facts } from '../../facts.ts';
import { networkProblemId } from '../../ids.ts';
import type { Found } from '../../problem.ts';

type Finding = Found<'path-failing'>;

export interface NodeProblem {
  readonly node: Node;
  readonly problem: HostProblem;
  /** The position of the problem in its node's list of problems. */
  readonly at: number;
}

const max_named = 8;

const effects: Readonly<Record<MeshNetwork, string>> = {
  primary: 'The agents use the secondary network instead, and guests keep their leases.',
  secondary: 'Replicas, migrations and the tunnels of private networks need it.',
};

function whoIsAffected(pairs: readonly (readonly Node[])[]): string {
  const nodes = [...new Set(pairs.flat())];
  const [common, ...more] = nodes.filter((node) => pairs.every((pair) => pair.includes(node)));
  if (common !== undefined && more.length === 0)
    return `Node ${common.name} has lost that network (primary IP ${common.primary_ip}, secondary IP ${common.secondary_ip}).`;
  const names = nodes.map(({ name }) => name).sort();
  const rest = names.length > max_named ? ` and ${names.length - max_named} more` : '';
  return `It affects the nodes ${names.slice(0, max_named).join(', ')}${rest}.`;
}

/**
 * Returns the findings about failed networks, and the problems that they do not explain.
 * @param isUp whether a node is in service and reachable
 */
export function networkProblems(
  facts: Facts,
  all: readonly NodeProblem[],
  isUp: (node: Node | undefined) => boolean,
): { readonly findings: readonly Finding[]; readonly others: readonly NodeProblem[] } {
  let others = all.filter(({ problem }) => problem.network === undefined);
  const findings = (['primary', 'secondary'] as const).flatMap((name): readonly Finding[] => {
    const reports = all.filter(({ problem }) => problem.network?.name === name);
    const pairs = reports.flatMap(({ node, problem }) =>
      problem.network!.peers.flatMap((uuid) => {
        const peer = facts.state.get('nodes', uuid);
        return isUp(peer) ? [[node, peer!]] : [];
      }),
    );
    if (pairs.length === 0) return [];
    const broken = new Set(pairs.flatMap(([a, b]) => [`${a!.uuid} ${b!.uuid}`, `${b!.uuid} ${a!.uuid}`]));
    const isEffect = ({ node, problem }: NodeProblem): boolean =>
      problem.over === name && broken.has(`${node.uuid} ${problem.peer}`);
    const is_critical = others.some((one) => isEffect(one) && one.problem.severity === 'critical');
    others = others.filter((one) => !isEffect(one));
    return [
      {
        id: networkProblemId(name),
        kind: 'path-failing',
        severity: is_critical ? 'critical' : 'warning',
        subject: clusterSubject(facts),
        text: `The ${name} network between the nodes has failed. ${effects[name]}`,
        detail: whoIsAffected(pairs),
        next: reports[0]!.problem.remedy,
        command: 'skein cluster verify',
        verify: reports.map(({ node, problem }) => ({ object: ['node', node.name], what: problem.text })),
        alert_after_s: 10,
      },
    ];
  });
  return { findings, others };
}
