/** What the configuration needs and a host lacks, according to its inspection. */
import type { Node } from '../../../../../config/model.ts';
import { releasedInfo } from '../../../../../errors/released-messages.ts';
import type { HostProblem } from '../../../../../ops/host-problems.ts';
import { hypervisorKey } from '../../../../../ops/planning/requirements.ts';
import { type Facts, nodeSubject } from '../../facts.ts';
import { probeProblemId } from '../../ids.ts';
import { type Inspected, inspected, lacksInspection } from '../../inspections.ts';
import { defineProblems, type Found, inspection_delay_s, saying } from '../../problem.ts';

const error = { severity: 'warning', alert_after_s: inspection_delay_s, verify_as: 'ERROR' } as const;

const kinds = {
  'hypervisor-unavailable': {
    ...error,
    code: 'ENODEHV',
    meaning: 'A node that may run guests cannot run an enabled hypervisor.',
    remedy: 'Install it; `skein host check` says what is missing.',
  },
  'link-missing': {
    ...error,
    code: 'ENODENET',
    meaning: "A node lacks its switch, the default link, or the link of a NIC in its group's instances.",
    remedy: 'Create the bridge, or change the link.',
  },
  'address-missing': {
    ...error,
    code: 'ENODENET',
    runbook: 'change-address',
    meaning: 'A host lacks an IP address of its node.',
    remedy: 'Configure it again, or change it in the cluster.',
  },
  'power-script-missing': {
    ...error,
    code: 'ENODEOOBPATH',
    meaning: 'A node that may become the leader lacks a program that powers other hosts off.',
    remedy: 'Install the program.',
  },
  'os-missing': {
    // Guests run without their OS definition, so this is only a warning.
    severity: 'warning',
    alert_after_s: inspection_delay_s,
    code: 'ENODEOS',
    meaning: 'A node lacks the OS definition of one of its instances, so it cannot reinstall it.',
    remedy: 'Install the definition on that host.',
  },
} as const;

/** Returns the IDs of those problems of the node's probes that match. */
const probed = ({ node, report }: Inspected<'setup'>, matches: (problem: HostProblem) => boolean): string[] =>
  (report.probes?.problems ?? []).filter(matches).map((problem) => probeProblemId(node, problem));

const changed = (node: Node, id: string): readonly string[] => [
  probeProblemId(node, { kind: 'host-changed', id }),
];

function* lacking({ cluster }: Facts, host: Inspected<'setup'>): Iterable<Found<keyof typeof kinds>> {
  const { node, found, checked_s } = host;
  const { name } = node;
  const common = { subject: nodeSubject(node), checked_s };
  const { links = [], os = [], oob_programs = [] } = found.lacks ?? {};
  for (const [hypervisor, { available, reason }] of Object.entries(found.hypervisors))
    if (!available && node.vm_capable && cluster.enabled_hypervisors.includes(hypervisor))
      yield {
        ...common,
        id: `hypervisor-unavailable/${name}/${hypervisor}`,
        kind: 'hypervisor-unavailable',
        text: `Node ${name} cannot run the hypervisor ${hypervisor}.`,
        ...saying(`cannot run hypervisor ${hypervisor}: ${reason}`),
        next: 'Run "skein host check" on that host, and install what is missing.',
        same_as: probed(host, ({ unmet }) => unmet?.key === hypervisorKey(hypervisor)),
      };
  if (links.length > 0)
    yield {
      ...common,
      kind: 'link-missing',
      text: `Node ${name} lacks a bridge, a switch or something else that NICs need.`,
      ...saying(...links),
      next: 'Provide what is missing on that host, or change the link of the NICs.',
      same_as: probed(host, ({ id }) => id.startsWith('link/') || id === 'switch'),
    };
  for (const { is_primary, text, fix, reason = releasedInfo(text).reason } of found.address_problems ?? [])
    yield {
      ...common,
      kind: 'address-missing',
      text: `The host of node ${name} lacks one of its addresses.`,
      ...saying({
        what: `${text}; run ${fix}`,
        has_remedy: true,
        type: is_primary ? 'ERROR' : 'WARNING',
        reason,
      }),
      next: 'Configure the address again, or change it in the cluster.',
      same_as: changed(node, is_primary ? 'primary-ip' : 'secondary-ip'),
    };
  if (oob_programs.length > 0)
    yield {
      ...common,
      kind: 'power-script-missing',
      text: `As the leader, node ${name} could not power off failed hosts.`,
      ...saying(...oob_programs.map((path) => `out-of-band script ${path} is missing or not executable`)),
      next: 'Install it on that host.',
      same_as: changed(node, 'out-of-band'),
    };
  if (os.length > 0)
    yield {
      ...common,
      kind: 'os-missing',
      text: `Node ${name} lacks an OS definition of its instances.`,
      ...saying(...os),
      next: 'Install the definition on that host.',
    };
}

export const entry = defineProblems({
  kinds,
  find: (facts) => inspected(facts, 'setup').flatMap((host) => [...lacking(facts, host)]),
  isUndecided: lacksInspection('setup'),
});
