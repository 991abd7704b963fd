/** The problems that the background health checks (probes) of the nodes have found. */
import type { Node } from '../../../../../config/model.ts';
import type { HostProblem, HostProblemKind } from '../../../../../ops/host-problems.ts';
import { uplinkKey } from '../../../../../ops/planning/requirements.ts';
import { fullPoolsOn } from '../../causes.ts';
import { awaitsReports, type Facts, lacksReport, nodeOfSubject, nodeSubject, reportOf } from '../../facts.ts';
import { networkProblemId, probeProblemId, storageFaultIds } from '../../ids.ts';
import { defineProblems, type Found, type Kind } from '../../problem.ts';
import { type NodeProblem, networkProblems } from './failed-networks.ts';

type ProbeKind = HostProblemKind | 'network-unused';

/**
 * @param summary It names no other object, because some readers may only see the node.
 */
function probed(
  summary: string,
  code: string,
  more: Partial<Kind> = {},
): Kind & { readonly summary: string } {
  return {
    summary,
    meaning: `A node ${summary}. The [health check](../guide/health-checks.md) decides whether that is critical.`,
    remedy: 'Follow the remedy of the check.',
    severity: 'warning',
    alert_after_s: 30,
    code,
    ...more,
  };
}

const kinds = {
  'start-check-failing': probed('lacks something that instances need', 'ENODESETUP'),
  'path-failing': probed('has a network or storage path that does not work', 'ENODENET'),
  'host-changed': probed('differs from what the cluster expects of it', 'ENODESETUP'),
  'directory-nearly-full': probed('is running out of space', 'ENODESETUP', { runbook: 'disk-full' }),
  'work-stalled': probed('has work that makes no progress', 'ENODEHEALTH', {
    meaning: 'A [health check](../guide/health-checks.md) has found work on a node that makes no progress.',
  }),
  'writes-at-risk': probed('has disks whose writes may not be durable', 'ENODEHEALTH'),
  'data-directory-restored': probed('was started with an old copy of its data directory', 'ENODEHEALTH'),
  'service-failing': probed('has a service that has failed', 'ENODEHEALTH', { runbook: 'agent-fails' }),
  'hardware-failing': probed('has hardware that its BMC reports as not healthy', 'ENODEHEALTH', {
    meaning:
      "A sensor of a node's [BMC](../guide/watchdog.md#use-a-bmc) has the status WARNING, or the status CRITICAL, which is critical.",
    remedy: 'Drain the node, and repair the part.',
  }),
  'bmc-unusable': probed('has a BMC that cannot be used', 'ENODESETUP', {
    meaning:
      "A node's BMC does not answer, refuses the login, or belongs to another machine, which is critical.",
    remedy: 'Repair the BMC, or set it again.',
  }),
  'network-unused': probed('does not use its secondary network for the agents', 'ENODENET', {
    meaning: 'A node has a secondary IP, but its agent has never reached the others over that network.',
    remedy: "Open the agents' port on the secondary network.",
  }),
} satisfies Readonly<Record<ProbeKind, Kind>>;

function toFinding(node: Node, problem: HostProblem, at: number): Found<ProbeKind> {
  const { name } = node;
  const { severity, text, remedy } = problem;
  const kind = problem.is_hint ? 'network-unused' : problem.kind;
  const reason = kind === 'directory-nearly-full' ? 'no-space' : 'other';
  return {
    id: probeProblemId(node, problem),
    kind,
    severity,
    subject: nodeSubject(node),
    // A node that runs a later release may report further kinds.
    text: `Node ${name} ${kinds[kind]?.summary ?? 'has a problem'}.`,
    detail: `It ${text}.`,
    next: remedy,
    restricted: { id: `${kind}/${name}/${at}`, next: 'Ask an administrator of the cluster for the cause.' },
    command: 'skein cluster verify',
    alert_after_s: kinds['host-changed'].alert_after_s,
    // The inspection reports the same fault in Ganeti's words, which then replace these.
    verify: [
      {
        what: `${text}. ${remedy}`,
        has_remedy: true,
        reason,
        is_fallback: problem.has_verify_check === true,
      },
    ],
  };
}

/** A check that needs the node's storage fails or hangs with it. */
function storageCauses(facts: Facts, { node, problem }: NodeProblem): readonly string[] {
  const needs_storage = /^(storage|disk)\//.test(problem.unmet?.key ?? '') || problem.id.startsWith('probe/');
  if (needs_storage) return storageFaultIds(node);
  return problem.kind === 'directory-nearly-full' ? fullPoolsOn(facts, node) : [];
}

function find(facts: Facts): readonly Found<ProbeKind>[] {
  // Failed paths to a node that is down or shutting down are ignored, because that node is reported by
  // itself.
  const isUp = (node: Node | undefined): boolean =>
    node !== undefined && node.returns === undefined && reportOf(facts, node) !== undefined;
  const all = facts.state
    .list('nodes')
    .filter(isUp)
    .flatMap((node) =>
      (reportOf(facts, node)?.probes?.problems ?? [])
        .filter(({ peer }) => peer === undefined || isUp(facts.state.get('nodes', peer)))
        .map((problem, at) => ({ node, problem, at })),
    );
  const { findings, others } = networkProblems(facts, all, isUp);
  const causeOf = sharedSwitches(all, others);
  return [
    ...findings,
    ...others.map((one) => ({
      ...toFinding(one.node, one.problem, one.at),
      causes: [...causeOf(one), ...storageCauses(facts, one)],
    })),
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

export const entry = defineProblems({
  kinds,
  find,
  isUndecided(facts, subject) {
    // A failed network between the nodes is known only from their reports.
    if (subject.type === 'cluster') return awaitsReports(facts);
    const node = nodeOfSubject(facts, subject);
    return lacksReport(facts, subject) || (node?.offline === false && node.returns !== undefined);
  },
});
