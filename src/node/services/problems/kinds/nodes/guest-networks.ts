/** Nodes that cannot keep the NICs, packet filters or network services of their guests working. */
import type { Node } from '../../../../../config/model.ts';
import { blocksGuest } from '../../../../../ops/planning/guest-problems.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import { counted } from '../../../../../text/quantities.ts';
import { type Facts, lacksReport, nodeSubject, reports } from '../../facts.ts';
import { probeProblemId } from '../../ids.ts';
import { defineProblems, type Found, sentence } from '../../problem.ts';

function services(node: Node, { network_problems: texts }: LiveNode): readonly Found<'network-failing'>[] {
  if (texts === undefined) return [];
  return [
    {
      kind: 'network-failing',
      subject: nodeSubject(node),
      text: `Node ${node.name} has a problem with its guests' filters or networks.`,
      detail: sentence('The node reports', texts.join('; ')),
      verify: texts.map((what) => ({ what })),
      next: 'Remove the cause on the host. The agent keeps trying, and earlier rules stay in force.',
      command: 'skein firewall status',
    },
  ];
}

const max_nics_named = 8;

/**
 * Reports the NICs that a node cannot restore. One failure usually cuts off many guests, so they are grouped
 * by reason.
 */
function brokenNics({ state }: Facts, node: Node, report: LiveNode): readonly Found<'nic-disconnected'>[] {
  const nics = report.broken_nics;
  if (nics === undefined) return [];
  const names = [...new Set(nics.map(({ instance }) => instance))];
  const causes = [...Map.groupBy(nics.slice(0, max_nics_named), ({ reason }) => reason)].map(
    ([reason, all]) =>
      `${reason} (${all.map(({ instance, nic }) => `NIC ${nic} of ${instance}`).join(', ')})`,
  );
  const instances = names.flatMap((name) => state.find('instances', `name ${name}`));
  const probed = (report.probes?.problems ?? []).filter((problem) =>
    instances.every((instance) => blocksGuest(state, problem, instance)),
  );
  if (nics.length > max_nics_named) causes.push(`and ${nics.length - max_nics_named} more`);
  return [
    {
      kind: 'nic-disconnected',
      subject: nodeSubject(node),
      text: `Node ${node.name} cannot restore the network of ${counted(names.length, 'running instance')}.`,
      detail: sentence('Reason', causes.join('; ')),
      verify: nics.map(({ instance, nic, reason }) => ({
        what: `cannot restore NIC ${nic} of the running instance ${instance}: ${reason}`,
      })),
      next: 'Remove the cause on the host, and the agent connects them again. Otherwise migrate them.',
      command: `skein instance why ${names[0]}`,
      causes: probed.map((problem) => probeProblemId(node, problem)),
    },
  ];
}

export const entry = defineProblems({
  kinds: {
    'nic-disconnected': {
      meaning:
        'A node [cannot restore](networks.md#when-something-changes-the-hosts-network) a NIC of a running guest, for example because its bridge is gone.',
      remedy: 'Repair the bridge, or migrate the guest.',
      severity: 'critical',
      // The alert waits briefly, because a restart of the host's networking removes its bridges for a moment.
      alert_after_s: 10,
      code: 'ENODENET',
    },
    'network-failing': {
      meaning:
        "A node cannot set up a NIC's filter or a network's service, or had to restore one in the last two minutes.",
      remedy: 'Remove the cause on the host.',
      severity: 'warning',
      alert_after_s: 0,
      code: 'ENODENET',
    },
  },
  find: (facts) =>
    reports(facts).flatMap(({ node, report }) => [
      ...services(node, report),
      ...brokenNics(facts, node, report),
    ]),
  isUndecided: lacksReport,
});
