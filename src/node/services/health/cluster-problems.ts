/**
 * Finds the problems of the cluster as a whole: a lost quorum, automatic failover being held back, and a lack
 * of N+1 redundancy (the ability to survive the loss of any one node). This file does no I/O.
 */
import { isDisarmedForShutdown, isPlannedDown } from '../../../config/ha/planned-shutdown.ts';
import type { Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { named } from '../../../text/names.ts';
import { counted } from '../../../text/quantities.ts';
import { quorumOutlooks } from '../../cluster/ha/quorum-outlook.ts';
import {
  clusterSubject,
  type Facts,
  type Finding,
  isInMaintenance,
  isReachable,
  neededVoters,
  predictionViewOf,
  sentence,
} from './facts.ts';
import { absenceId, maintenance_s } from './node-problems.ts';

/**
 * Reports that no leader answers. The text names both possibilities, because a node that reaches only a
 * minority cannot know whether the others are down or continue without it.
 */
export function quorumProblem(facts: Facts): Finding | null {
  const { leader, voters, connected, self } = facts;
  if (leader !== null) return null;
  const missing = voters.filter(({ uuid }) => !connected.has(uuid));
  const reached = voters.length - missing.length;
  const needed = neededVoters(facts);
  const count = `${reached} of ${counted(voters.length, 'voter')}`;
  return {
    id: `quorum-lost/${self.name}`,
    kind: 'quorum-lost',
    severity: 'critical',
    subject: clusterSubject(facts),
    text:
      reached >= needed
        ? `Node ${self.name} reaches ${count}, but no leader answers it.`
        : `Node ${self.name} has no quorum: it reaches ${count} and needs ${needed}. Either the cluster has lost its quorum, or ${self.name} is cut off from the rest.`,
    detail: missing.length === 0 ? '' : sentence('Unreachable voters', named(missing)),
    next: isDisarmedForShutdown(self)
      ? 'Start the hosts that were shut down. Until then guests keep running, but nothing can be changed or repaired.'
      : 'Check the other hosts and the network. Without a quorum, nothing can be changed and HA-managed guests are stopped.',
    command: 'skein status',
    since: null,
    // Wait longer during a planned shutdown, because the last hosts of an orderly cluster shutdown always
    // lose the quorum.
    alert_after_s: isPlannedDown(self) ? maintenance_s : 30,
  };
}

function failoverHeld(facts: Facts): Finding | null {
  if (facts.held === '') return null;
  return {
    id: 'failover-held',
    kind: 'failover-held',
    severity: 'critical',
    subject: clusterSubject(facts),
    text: 'Automatic failover is on hold.',
    detail: sentence('Reason', facts.held),
    next: 'Find out whether the unreachable hosts are down or only cut off.',
    command: 'skein node list',
    since: null,
    alert_after_s: 0,
  };
}

/** Returns the voters whose failure would cause a loss of quorum, each with the reason. */
export function essentialVoters(
  facts: Facts,
): readonly { readonly node: Node; readonly reason: string | null }[] {
  const quorumWithout = quorumOutlooks(predictionViewOf(facts));
  const unreachable = facts.voters.filter((node) => !isReachable(facts, node));
  return facts.voters.flatMap((node) => {
    if (unreachable.includes(node) || quorumWithout([node, ...unreachable]).survives) return [];
    return [{ node, reason: quorumWithout([node]).reason }];
  });
}

const remedies = {
  quorum: { next: 'Bring the missing voters back.', command: 'skein node list' },
  paths: { next: 'Repair the network between the nodes.', command: 'skein cluster verify' },
  capacity: { next: 'Add capacity, stop instances or rebalance.', command: 'skein cluster capacity' },
  obstacles: { next: 'Provide what the other nodes lack.', command: 'skein cluster verify' },
  rules: {
    next: 'Relax the placement rules, or set auto_balance=false on instances that may stay down.',
    command: 'skein cluster verify',
  },
} as const;

function redundancyLost(facts: Facts): Finding | null {
  // The loss of quorum is not reported for a cluster with one voter. It never had that redundancy, so the
  // alert would never end.
  if (facts.leader === null || facts.state.count('nodes') < 2) return null;
  const [essential] = facts.voters.length > 1 ? essentialVoters(facts) : [];
  const loses_quorum = essential !== undefined;
  const all_vote = facts.voters.every(
    (node) => isReachable(facts, node) && !facts.live.get(node.uuid)?.data_directory_failed,
  );
  const [first, ...others] = facts.stranded?.nodes ?? [];
  if (!loses_quorum && first === undefined) return null;
  const nodes = facts.state.list('nodes');
  const more =
    others.length === 0 ? '' : ` Instances of ${counted(others.length, 'more node')} would not fit either.`;
  // After a node failure the alert is raised without delay, so that it is in the same message as its cause.
  const has_failure =
    facts.held !== '' || nodes.some((node) => isLost(node) && !isInMaintenance(facts, node));
  const has_maintenance = nodes.some((node) => !node.offline && isInMaintenance(facts, node));
  const unplanned_s = has_failure ? 0 : 5 * 60;
  return {
    id: 'redundancy-lost',
    kind: 'redundancy-lost',
    severity: 'warning',
    subject: clusterSubject(facts),
    text: `The cluster is not N+1 redundant: if one more host fails, ${loses_quorum ? 'it can lose its quorum' : 'some instances cannot be restarted'}.`,
    detail: [
      essential?.reason && `The quorum depends on ${essential.node.name}, because ${essential.reason}.`,
      first && `If ${first.node_name} failed: ${first.reasons[0]}.${more}`,
    ]
      .filter(Boolean)
      .join(' '),
    ...remedies[loses_quorum ? (all_vote ? 'paths' : 'quorum') : (first?.cause ?? 'capacity')],
    causes: (loses_quorum ? facts.voters : first?.cause ? [] : nodes).map(absenceId),
    since: null,
    alert_after_s: has_maintenance && !has_failure ? maintenance_s : unplanned_s,
  };
}

export function clusterProblems(facts: Facts): readonly Finding[] {
  return [quorumProblem(facts), failoverHeld(facts), redundancyLost(facts)].filter((one) => one !== null);
}
