/**
 * Reports machines that have the identity key of a node, but are not the machine that the node runs on, such
 * as a clone of its disks.
 */
import type { Node } from '../../../../../config/model.ts';
import type { NodeCopy } from '../../../../../ops/types.ts';
import { type Facts, isReachable, nodeSubject } from '../../facts.ts';
import { defineProblems, type Found } from '../../problem.ts';

type Finding = Found<'node-copied'>;

function describe(name: string, ip: string, machine_id: string): string {
  const marks = [ip, machine_id && `machine ${machine_id}`].filter((mark) => mark !== '');
  return marks.length === 0 ? name : `${name} (${marks.join(', ')})`;
}

function copied(facts: Facts, node: Node, copy: NodeCopy): Finding {
  const { name } = node;
  const original = describe(name, node.primary_ip, node.machine?.id ?? '');
  const other = describe(copy.name, copy.ip, copy.machine_id);
  const is_self = node.uuid === facts.self.uuid;
  const answers = is_self ? copy.ip !== '' : isReachable(facts, node);
  return {
    kind: 'node-copied',
    severity: answers ? 'warning' : 'critical',
    subject: nodeSubject(node),
    text: `Another machine claims to be node ${name}, and is refused.`,
    detail: `The host ${other} has the data directory of ${original}.`,
    next: answers
      ? 'The original is still running. Stop skeind on the copy, and delete its data directory.'
      : `If the disks were moved to new hardware and the old machine is off, confirm that. If it is a copy, stop skeind on it before you confirm that ${name} is off.`,
    command: answers ? null : `skein node confirm-off ${name}`,
    verify: [
      {
        what: `the cluster refuses the host ${copy.name}, which has a copy of the data directory of node ${name}`,
        reason: 'node-copied',
      },
    ],
  };
}

/**
 * Merges the duplicates that all nodes have seen. The leader may not see one itself, because a duplicate of
 * the leader never connects to it.
 */
export function copyProblems(facts: Facts): readonly Finding[] {
  const reports = facts.state.list('nodes').filter((node) => isReachable(facts, node));
  const copies = [
    ...reports.flatMap(({ uuid }) => facts.live.get(uuid)?.copies ?? []),
    ...(facts.copies ?? []),
  ];
  return [...new Map(copies.map((copy) => [copy.node, copy])).values()].flatMap((copy) => {
    const node = facts.state.get('nodes', copy.node);
    return node === undefined ? [] : [copied(facts, node, copy)];
  });
}

export const entry = defineProblems({
  kinds: {
    'node-copied': {
      meaning: 'Another machine has the data directory of a node. It is critical if that node is down.',
      remedy: 'Stop the copy, or confirm that the old machine is off.',
      severity: 'warning',
      alert_after_s: 0,
      code: 'ENODENET',
      verify_as: 'WARNING',
      runbook: 'copied-host',
    },
  },
  find: copyProblems,
});
