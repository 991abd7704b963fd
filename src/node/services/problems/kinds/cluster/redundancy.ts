/** A cluster that is not N+1 redundant, which means that it would not survive the loss of any one node. */
import { tooFewHosts, tooSmallPool } from '../../../../../config/ha/protected.ts';
import type { Node } from '../../../../../config/model.ts';
import { isLost } from '../../../../../ops/opcodes/common/lookup.ts';
import type { Stranded } from '../../../../../placement/redundancy/stranded.ts';
import { named } from '../../../../../text/names.ts';
import { counted } from '../../../../../text/quantities.ts';
import { quorumOutlooks } from '../../../../cluster/ha/quorum-outlook.ts';
import { clusterSubject, type Facts, isInMaintenance, isReachable, predictionViewOf } from '../../facts.ts';
import { absenceId } from '../../ids.ts';
import {
  defineProblems,
  type Found,
  maintenance_s,
  saying,
  usual_delay_s,
  type VerifyLine,
} from '../../problem.ts';

interface EssentialVoter {
  readonly node: Node;
  readonly reason: string | null;
}

/** Returns the voters whose failure would cause a loss of quorum, each with the reason. */
export function essentialVoters(facts: Facts): readonly EssentialVoter[] {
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

function quorumLines(essential: readonly EssentialVoter[]): readonly VerifyLine[] {
  if (essential.length === 0) return [];
  const names = essential.map(({ node }) => node.name).sort();
  const reason = essential.find((one) => one.reason)?.reason;
  return [
    { what: `would lose its quorum if ${names.join(' or ')} failed${reason ? `, because ${reason}` : ''}` },
  ];
}

const strandedLine = ({ node_name, reasons, cause }: Stranded): VerifyLine => ({
  // A shortfall that placement rules cause is only a warning, because an administrator chose the rules and
  // may accept the consequence.
  type: cause === 'rules' ? 'WARNING' : 'ERROR',
  object: ['node', node_name],
  what: `is not N+1 redundant: if it failed, ${reasons.length} of its instances could not be restarted: ${reasons[0]}`,
});

function redundancyLost(facts: Facts): readonly Found<'redundancy-lost'>[] {
  if (facts.leader === null || facts.state.count('nodes') < 2) return [];
  // A cluster with one voter never had a redundant quorum, which is the problem `too-few-voters`.
  const voters = facts.voters.length > 1 ? essentialVoters(facts) : [];
  const [essential] = voters;
  const loses_quorum = essential !== undefined;
  const all_vote = facts.voters.every(
    (node) => isReachable(facts, node) && !facts.live.get(node.uuid)?.data_directory_failed,
  );
  const stranded = facts.stranded?.nodes ?? [];
  const [first, ...others] = stranded;
  if (!loses_quorum && first === undefined) return [];
  const nodes = facts.state.list('nodes');
  const more =
    others.length === 0 ? '' : ` Instances of ${counted(others.length, 'more node')} would not fit either.`;
  // After a node failure the alert is raised without delay, so that it is in the same message as its cause.
  const has_failure =
    facts.held !== '' || nodes.some((node) => isLost(node) && !isInMaintenance(facts, node));
  const has_maintenance = nodes.some((node) => !node.offline && isInMaintenance(facts, node));
  const suspects = loses_quorum ? facts.voters : first?.cause ? [] : nodes;
  return [
    {
      kind: 'redundancy-lost',
      subject: clusterSubject(facts),
      text: `The cluster is not N+1 redundant: if one more host fails, ${loses_quorum ? 'it can lose its quorum' : 'some instances cannot be restarted'}.`,
      detail: [
        essential?.reason &&
          `The quorum depends on ${named(voters.map(({ node }) => node))}, because ${essential.reason}.`,
        first && `If ${first.node_name} failed: ${first.reasons[0]}.${more}`,
      ]
        .filter(Boolean)
        .join(' '),
      ...remedies[loses_quorum ? (all_vote ? 'paths' : 'quorum') : (first?.cause ?? 'capacity')],
      causes: suspects.map(absenceId),
      verify: [...quorumLines(voters), ...stranded.map(strandedLine)],
      ...(first && { checked_s: Math.max(0, Math.round(facts.wall_s - facts.stranded!.time)) }),
      alert_after_s: has_failure ? 0 : has_maintenance ? maintenance_s : usual_delay_s,
    },
  ];
}

function tooFewVoters(facts: Facts): readonly Found<'too-few-voters'>[] {
  const nodes = facts.state.list('nodes');
  // A cluster with a single host gets no warning, because nobody expects redundancy from it.
  if (nodes.length < 2) return [];
  const too_few = tooFewHosts(nodes);
  const what = too_few || tooSmallPool(facts.cluster);
  if (what === '') return [];
  return [
    {
      kind: 'too-few-voters',
      subject: clusterSubject(facts),
      text: 'The cluster has too few voters to survive the loss of any host.',
      ...saying({ what, has_remedy: true, code: too_few ? 'ECLUSTERCFG' : 'ENODEN1' }),
      next: too_few ? 'Add a third node, which may be a witness without guests.' : 'Let three nodes vote.',
      command: too_few ? null : 'skein cluster modify --candidate-pool-size 3',
    },
  ];
}

export const entry = defineProblems({
  kinds: {
    'redundancy-lost': {
      meaning:
        'The cluster is not N+1 redundant: one more host failure would cost the quorum, or leave instances without a node that has room and works for them. Instances with local disks do not count, because they cannot fail over at all. The alert follows at once if a node is lost or failovers are held.',
      remedy: 'Bring voters back, add capacity, or rebalance.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ENODEN1',
    },
    'too-few-voters': {
      meaning: 'The cluster has several nodes, but fewer than three can vote.',
      remedy: 'Add a witness, or raise `candidate_pool_size`.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ECLUSTERCFG',
    },
  },
  find: (facts) => [...redundancyLost(facts), ...tooFewVoters(facts)],
  isUndecided: ({ state, stranded }, _subject, kind) =>
    kind === 'redundancy-lost' && stranded === null && state.count('nodes') > 1,
});
