/** Nodes that are down, unreachable, degraded or just back, and nodes that cannot be checked. */
import type { Node } from '../../../../../config/model.ts';
import { isLost } from '../../../../../ops/opcodes/common/lookup.ts';
import { counted } from '../../../../../text/quantities.ts';
import { utcTime } from '../../../../../text/utc-time.ts';
import { fullPoolsOn } from '../../causes.ts';
import { type Facts, isInMaintenance, isReachable, nodeSubject, shouldRun } from '../../facts.ts';
import { absenceId, storageFaultIds } from '../../ids.ts';
import { defineProblems, type Found, maintenance_s, saying, sentence, usual_delay_s } from '../../problem.ts';

/** A node's probation lasts up to a minute, and starts again under a new leader. */
const probation_s = 3 * 60;

const about = (node: Node) => ({ subject: nodeSubject(node), command: `skein node info ${node.name}` });

const healthLine = ({ health, health_reason, health_since }: Node) => ({
  what: `is ${health}: ${health_reason}, as of ${utcTime(health_since)}`,
});

function absence(facts: Facts, node: Node): Found<'node-lost' | 'node-fenced' | 'node-unreachable'> {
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
      text: `Node ${name} ${planned && !is_fenced ? 'is down for maintenance' : how}.`,
      detail: sentence('Evidence', node.health_reason),
      verify: [{ ...healthLine(node), reason: 'node-down' }],
      since: node.health_since,
      ...(planned && { severity: 'warning', alert_after_s: maintenance_s }),
    };
  }
  const age_ms = facts.live.get(node.uuid)?.age_ms;
  const guests = facts.state.find('instances', `owner ${node.uuid}`).filter(shouldRun).length;
  const was_shut_down = node.shutdown === 'leaving';
  const unplanned_s = facts.held === '' ? usual_delay_s : 0;
  return {
    ...common,
    kind: 'node-unreachable',
    text: `Node ${name} ${was_shut_down ? 'was shut down' : 'is unreachable'}.`,
    detail:
      guests === 0 || was_shut_down ? '' : `The state of its ${counted(guests, 'instance')} is unknown.`,
    verify: [{ what: 'could not be checked: no recent heartbeat' }],
    since: age_ms === undefined ? null : Math.round(facts.wall_s - age_ms / 1000),
    alert_after_s: planned ? maintenance_s : unplanned_s,
  };
}

function* problemsOf(facts: Facts, node: Node): Iterable<Found<keyof typeof kinds>> {
  const is_reachable = isReachable(facts, node);
  if (!is_reachable) yield absence(facts, node);
  else if (node.health === 'returning')
    yield {
      ...about(node),
      kind: 'node-returning',
      text: `Node ${node.name} is back after an outage, but takes no instances yet.`,
      verify: [healthLine(node)],
      next: 'Wait for it, and check its network if this lasts.',
      since: node.health_since,
    };
  const unanswered = facts.unanswered?.get(node.uuid);
  if (is_reachable && unanswered !== undefined)
    yield {
      ...about(node),
      kind: 'node-unchecked',
      text: `It is not known whether node ${node.name} has problems.`,
      ...saying(`could not be checked: ${unanswered}`),
      next: 'Look for storage or programs that hang on that host.',
    };
  if (node.ailing !== undefined)
    yield {
      ...about(node),
      kind: 'node-degraded',
      text: `Node ${node.name} is degraded.`,
      detail: sentence('Reason', node.ailing.text),
      verify: [{ what: `is degraded: ${node.ailing.text}` }],
      next: 'Repair the host. It gets no new instances until then.',
      causes: [...storageFaultIds(node), ...fullPoolsOn(facts, node)],
      since: node.ailing.since,
    };
}

const absent = { code: 'ENODERPC', verify_as: 'ERROR', runbook: 'host-died' } as const;
const lost = { ...absent, severity: 'critical', alert_after_s: 0 } as const;

const kinds = {
  'node-lost': {
    ...lost,
    meaning: "A node's failover timeout has passed. During maintenance, that is a warning.",
    remedy: 'Start the host, or repair its network.',
  },
  'node-fenced': {
    ...lost,
    meaning: 'The cluster has powered a host off. During maintenance, that is a warning.',
    remedy: 'Repair the host, and start it.',
  },
  'node-unreachable': {
    ...absent,
    meaning:
      'A node sends no heartbeats, but is not declared lost. The alert follows at once if failovers are held.',
    remedy: 'Start the host, or repair its network.',
    severity: 'warning',
    alert_after_s: usual_delay_s,
  },
  'node-returning': {
    meaning: 'A node is back, and must stay reachable for up to a minute before it takes instances.',
    remedy: 'Wait for it.',
    severity: 'warning',
    alert_after_s: probation_s,
    code: 'ENODERPC',
    verify_as: 'ERROR',
  },
  'node-unchecked': {
    meaning:
      'A node sends heartbeats, but has failed to answer `cluster verify`. The alert for that is `work-stalled`.',
    remedy: 'Look for storage or programs that hang.',
    severity: 'warning',
    alert_after_s: 0,
    code: 'ENODERPC',
    verify_as: 'ERROR',
  },
  'node-degraded': {
    meaning: 'A host reports a [fault](repair.md#degraded-nodes).',
    remedy: 'Repair the host.',
    severity: 'warning',
    alert_after_s: 0,
    code: 'ENODEHEALTH',
    verify_as: 'ERROR',
  },
} as const;

export const entry = defineProblems({
  kinds,
  // A node that is marked offline has no problems, because the administrator already knows about it.
  find: (facts) =>
    facts.state
      .list('nodes')
      .filter(({ offline }) => !offline)
      .flatMap((node) => [...problemsOf(facts, node)]),
});
