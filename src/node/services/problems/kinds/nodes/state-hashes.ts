/** Nodes whose copy of the cluster state differs from the others' at the same index of the Raft log. */
import { type Facts, nodeSubject } from '../../facts.ts';
import { type Inspected, inspected } from '../../inspections.ts';
import { defineProblems, type Found, saying } from '../../problem.ts';

type Hosts = readonly Inspected<'setup'>[];

const byIndex = (facts: Facts): readonly Hosts[] => [
  ...Map.groupBy(inspected(facts, 'setup'), ({ found }) => found.state_hash_at.index).values(),
];

function outliers(hosts: Hosts): readonly Found<'state-differs'>[] {
  const groups = [...Map.groupBy(hosts, ({ found }) => found.state_hash_at.hash).values()];
  const [[usual] = [], ...others] = groups.sort((a, b) => b.length - a.length);
  if (usual === undefined) return [];
  const { index, hash } = usual.found.state_hash_at;
  return others.flat().map(({ node, found, checked_s }) => ({
    kind: 'state-differs',
    subject: nodeSubject(node),
    text: `Node ${node.name} has a different cluster state than other nodes.`,
    ...saying(
      `has a different cluster state than node ${usual.node.name} at Raft log index ${index}: ${found.state_hash_at.hash.slice(0, 12)}, ${hash.slice(0, 12)}`,
    ),
    next: 'Drain the node, check its memory and disk, and report this with a support bundle.',
    command: 'skein support-bundle',
    checked_s,
  }));
}

export const entry = defineProblems({
  kinds: {
    'state-differs': {
      meaning: "A node's copy of the cluster state differs from that of most nodes at the same log index.",
      remedy: 'Drain the node, check its hardware, and report it.',
      severity: 'critical',
      // On a busy cluster, two nodes are at the same index only briefly.
      alert_after_s: 0,
      code: 'ECLUSTERCFG',
    },
  },
  find: (facts) => byIndex(facts).flatMap(outliers),
  isUndecided: (facts, { name }) =>
    facts.state.list('nodes').some((node) => node.name === name && !node.offline) &&
    !byIndex(facts).some((hosts) => hosts.length > 1 && hosts.some(({ node }) => node.name === name)),
});
