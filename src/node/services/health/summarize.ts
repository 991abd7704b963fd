/** The health of a cluster, as far as a caller may see it. Pure. */

import { isAmong } from '../../../config/access/api-token.ts';
import type { Node } from '../../../config/model.ts';
import { startChecksAge } from '../../../ops/planning/obstacles.ts';
import { runAtOnce, type Steps } from '../../base/api/paced.ts';
import {
  type Facts,
  instanceState,
  isReachable,
  neededVoters,
  reportOf,
  shouldRun,
} from '../problems/facts.ts';
import { problemSteps, toProblem } from '../problems/find-problems.ts';
import { groupProblems } from '../problems/group-problems.ts';
import { essentialVoters } from '../problems/kinds/cluster/redundancy.ts';
import { guestsWithoutFailover } from '../problems/kinds/instances/protection.ts';
import { poolsOf, withDistinctSpace } from '../problems/pools.ts';
import type { Health, Readable, Subject } from './health-types.ts';

const max_problems = 500;
const max_unprotected = 20;
export const everything: Readable = { node: ['*'], instance: ['*'] };

const unknown_redundancy: Health['redundancy'] = { survives: null, failing: [], time: null };

const sum = <T>(items: readonly T[], value: (item: T) => number): number =>
  items.reduce((total, item) => total + value(item), 0);

function nodeState(facts: Facts, node: Node): Exclude<keyof Health['nodes'], 'total'> {
  if (node.offline) return 'offline';
  if (!isReachable(facts, node)) return 'unreachable';
  return node.drained ? 'drained' : 'online';
}

function capacityOf(facts: Facts, nodes: readonly Node[]): Health['capacity'] {
  const reports = nodes.flatMap((node) => (node.vm_capable && reportOf(facts, node)) || []);
  if (reports.length === 0) return null;
  const shown = new Set(nodes);
  const pools = withDistinctSpace(poolsOf(facts).filter(({ node }) => node === null || shown.has(node)));
  return {
    memory_mib: {
      used: sum(reports, (report) => report.total_memory_mib - report.free_memory_mib),
      total: sum(reports, (report) => report.total_memory_mib),
    },
    vcpus: {
      used: sum(reports, (report) => sum(report.guests, (guest) => guest.vcpus)),
      total: sum(reports, (report) => report.cpus),
    },
    storage_mib: {
      used: sum(pools, (pool) => pool.total_mib - pool.free_mib),
      total: sum(pools, (pool) => pool.total_mib),
    },
  };
}

function redundancyOf(facts: Facts, mayRead: (subject: Subject) => boolean): Health['redundancy'] {
  if (facts.leader === null || facts.state.count('nodes') < 2) return unknown_redundancy;
  const guests = guestsWithoutFailover(facts);
  const essential = essentialVoters(facts);
  // Without a quorum, no guest of the failed node is restarted.
  const without_quorum = essential.flatMap(({ node }) =>
    facts.state.find('instances', `owner ${node.uuid}`).filter(shouldRun),
  );
  const unprotected = [...new Set([...guests, ...without_quorum].map(({ name }) => name))].filter((name) =>
    mayRead({ type: 'instance', name }),
  );
  const failing = new Set([
    ...[...essential, ...guests].map(({ node }) => node.name),
    ...(facts.stranded?.nodes ?? []).map(({ node_name }) => node_name),
  ]);
  const is_checked = facts.state
    .list('nodes')
    .every(
      (node) =>
        !node.vm_capable ||
        nodeState(facts, node) !== 'online' ||
        startChecksAge(reportOf(facts, node)) !== null,
    );
  const is_known = failing.size > 0 || (facts.stranded !== null && is_checked);
  return {
    survives: is_known ? failing.size === 0 : null,
    failing: [...failing].filter((name) => mayRead({ type: 'node', name })).sort(),
    time: facts.stranded?.time ?? null,
    ...(unprotected.length > 0 && {
      unprotected: { count: unprotected.length, first: unprotected.sort().slice(0, max_unprotected) },
    }),
  };
}

/** @param stale_s The age of this node's copy of the state if no leader answered, and otherwise null. */
export function* summarySteps(facts: Facts, readable: Readable, stale_s: number | null): Steps<Health> {
  const { state, leader } = facts;
  const owned = new Set(
    readable.projects?.flatMap((project) =>
      state.find('instances', `project ${project}`).map(({ name }) => name),
    ),
  );
  const mayRead = ({ type, name }: Subject): boolean =>
    type === 'cluster'
      ? !readable.without_cluster
      : isAmong(name, readable[type]) || (type === 'instance' && owned.has(name));
  const mayReadNode = (name: string): boolean => mayRead({ type: 'node', name });
  const reads_all = readable.node.includes('*') && readable.instance.includes('*');
  const findings = (yield* problemSteps({ ...facts, reader_projects: readable.projects ?? [] })).filter(
    ({ subject }) => mayRead(subject),
  );
  yield 0;
  const redundancy = readable.without_cluster ? unknown_redundancy : redundancyOf(facts, mayRead);
  yield 0;

  const shown_nodes = state.list('nodes').filter(({ name }) => mayReadNode(name));
  const nodes = { total: shown_nodes.length, online: 0, drained: 0, offline: 0, unreachable: 0 };
  for (const node of shown_nodes) nodes[nodeState(facts, node)] += 1;
  const shown_instances = state.list('instances').filter(({ name }) => mayRead({ type: 'instance', name }));
  const instances = { total: shown_instances.length, running: 0, stopped: 0, down: 0, unknown: 0 };
  for (const instance of shown_instances) instances[instanceState(facts, instance)] += 1;

  return {
    cluster: facts.cluster.cluster_name,
    node: facts.self.name,
    time: facts.wall_s,
    status: findings[0]?.severity ?? 'ok',
    stale_s,
    require_authentication: facts.cluster.require_authentication === true,
    quorum: {
      ok: leader !== null,
      leader: leader !== null && mayReadNode(leader.name) ? leader.name : null,
      needed: neededVoters(facts),
      voters: facts.voters
        .filter(({ name }) => mayReadNode(name))
        .map(({ name, uuid }) => ({ name, reachable: facts.connected.has(uuid) })),
    },
    problems: findings.slice(0, max_problems).map((finding) => toProblem(finding, reads_all)),
    problems_omitted: Math.max(0, findings.length - max_problems),
    ...groupProblems(findings, reads_all, max_problems),
    nodes,
    instances,
    capacity: capacityOf(facts, shown_nodes),
    redundancy,
  };
}

/** Runs {@link summarySteps} in one turn of the event loop. */
export const summarize = (facts: Facts, readable: Readable, stale_s: number | null): Health =>
  runAtOnce(summarySteps(facts, readable, stale_s));
