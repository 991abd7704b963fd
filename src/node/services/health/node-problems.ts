/** Nodes that are down, unreachable or degraded, and their certificates. Pure. */
import type { Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { verifyCertificate } from '../../../ops/opcodes/verify/verify-certificates.ts';
import { blocksGuest } from '../../../ops/planning/guest-problems.ts';
import { counted } from '../../../text/quantities.ts';
import {
  type Facts,
  type Finding,
  isInMaintenance,
  isReachable,
  reportOf,
  sentence,
  shouldRun,
} from './facts.ts';
import { probeProblemId } from './probe-problems.ts';

/** How long a planned outage, such as a reboot, may last before it raises an alert. */
export const maintenance_s = 30 * 60;

const about = ({ name }: Node) =>
  ({ subject: { type: 'node', name }, command: `skein node info ${name}` }) as const;

/**
 * The ID of a node's outage. It is the same for unreachable, lost and fenced, so that a change among them is
 * not announced as a recovery.
 */
export const absenceId = ({ name }: Node): string => `node-down/${name}`;

/** The ID of a node failure that is over. Such a failure still explains the failovers that it caused. */
export const pastFailureId = (node_name: string): string => `instance-failover/from/${node_name}`;

function absence(facts: Facts, node: Node): Finding | null {
  if (isReachable(facts, node)) return null;
  const { name } = node;
  const planned = isInMaintenance(facts, node);
  const common = {
    ...about(node),
    id: absenceId(node),
    next: planned
      ? `Start the host. If it will stay off, "skein node confirm-off ${name}" lets its instances fail over; then mark the node offline.`
      : 'Check the power and the network of the host.',
  };
  if (facts.leader !== null && isLost(node)) {
    const is_fenced = node.health === 'fenced';
    const how = is_fenced ? 'was fenced (powered off)' : 'is down';
    return {
      ...common,
      kind: is_fenced ? 'node-fenced' : 'node-lost',
      severity: planned ? 'warning' : 'critical',
      text: `Node ${name} ${planned && !is_fenced ? 'is down for maintenance' : how}.`,
      detail: sentence('Evidence', node.health_reason),
      since: node.health_since,
      alert_after_s: planned ? maintenance_s : 0,
    };
  }
  const age_ms = facts.live.get(node.uuid)?.age_ms;
  const guests = facts.state.find('instances', `owner ${node.uuid}`).filter(shouldRun).length;
  const was_shut_down = node.shutdown === 'leaving';
  const unplanned_s = facts.held === '' ? 60 : 0;
  return {
    ...common,
    kind: 'node-unreachable',
    severity: 'warning',
    text: `Node ${name} ${was_shut_down ? 'was shut down' : 'is unreachable'}.`,
    detail:
      guests === 0 || was_shut_down ? '' : `The state of its ${counted(guests, 'instance')} is unknown.`,
    since: age_ms === undefined ? null : Math.round(facts.wall_s - age_ms / 1000),
    alert_after_s: planned ? maintenance_s : unplanned_s,
  };
}

function degradation(node: Node): Finding | null {
  if (node.ailing === undefined) return null;
  return {
    ...about(node),
    id: `node-degraded/${node.name}`,
    kind: 'node-degraded',
    severity: 'warning',
    text: `Node ${node.name} is degraded.`,
    detail: sentence('Reason', node.ailing.text),
    next: 'Repair the host. It gets no new instances until then.',
    since: node.ailing.since,
    alert_after_s: 0,
  };
}

function guestNetworks(facts: Facts, node: Node): Finding | null {
  const texts = reportOf(facts, node)?.network_problems;
  if (texts === undefined) return null;
  return {
    ...about(node),
    id: `network-failing/${node.name}`,
    kind: 'network-failing',
    severity: 'warning',
    text: `Node ${node.name} has a problem with its guests' filters or networks.`,
    detail: sentence('The node reports', texts.join('; ')),
    next: 'Remove the cause on the host. The agent keeps trying, and earlier rules stay in force.',
    command: 'skein firewall status',
    since: null,
    alert_after_s: 0,
  };
}

const max_nics_named = 8;

/**
 * Reports the NICs that a node cannot restore. One failure usually cuts off many guests, so they are grouped
 * by reason.
 */
function brokenNics(facts: Facts, node: Node): Finding | null {
  const nics = reportOf(facts, node)?.broken_nics;
  if (nics === undefined) return null;
  const names = [...new Set(nics.map(({ instance }) => instance))];
  const causes = [...Map.groupBy(nics.slice(0, max_nics_named), ({ reason }) => reason)].map(
    ([reason, all]) =>
      `${reason} (${all.map(({ instance, nic }) => `NIC ${nic} of ${instance}`).join(', ')})`,
  );
  const instances = names.flatMap((name) => facts.state.find('instances', `name ${name}`));
  const probed = (reportOf(facts, node)?.probes?.problems ?? []).filter((problem) =>
    instances.every((instance) => blocksGuest(facts.state, problem, instance)),
  );
  if (nics.length > max_nics_named) causes.push(`and ${nics.length - max_nics_named} more`);
  return {
    ...about(node),
    id: `nic-disconnected/${node.name}`,
    kind: 'nic-disconnected',
    severity: 'critical',
    text: `Node ${node.name} cannot restore the network of ${counted(names.length, 'running instance')}.`,
    detail: sentence('Reason', causes.join('; ')),
    next: 'Remove the cause on the host, and the agent connects them again. Otherwise migrate them.',
    command: `skein instance why ${names[0]}`,
    causes: probed.map((problem) => probeProblemId(node, problem)),
    since: null,
    // The alert waits briefly, because a restart of the host's networking removes its bridges for a moment.
    alert_after_s: 10,
  };
}

function certificate(facts: Facts, node: Node): Finding | null {
  const report = facts.certificates.get(node.uuid);
  // Use the node's own clock. A wrong clock on this node must not make the certificates of the others look
  // expired.
  const wall_s = reportOf(facts, node)?.wall_s ?? facts.wall_s;
  // A node replaces a certificate of a former CA by itself, so only its expiry matters here.
  const wrong =
    report && verifyCertificate(report.state === 'former' ? { ...report, state: 'current' } : report, wall_s);
  if (!wrong) return null;
  const is_file = 'path' in report;
  return {
    ...about(node),
    id: `certificate-expiring/${node.name}`,
    kind: 'certificate-expiring',
    severity: wrong[0] === 'ERROR' ? 'critical' : 'warning',
    text: `On node ${node.name}, ${wrong[1]}.`,
    detail: '',
    next: is_file ? 'Replace the file. The agent reads it again within a minute.' : 'Renew the certificate.',
    command: is_file ? null : 'skein cluster renew-crypto --new-rapi-certificate',
    since: null,
    alert_after_s: 60,
  };
}

/**
 * No problems are reported for a node that is marked offline, because the administrator already knows about
 * it.
 */
export function nodeProblems(facts: Facts): readonly Finding[] {
  return facts.state
    .list('nodes')
    .filter(({ offline }) => !offline)
    .flatMap((node) => [
      absence(facts, node),
      degradation(node),
      guestNetworks(facts, node),
      brokenNics(facts, node),
      certificate(facts, node),
    ])
    .filter((finding) => finding !== null);
}
