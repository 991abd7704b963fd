/** The facts from which the cluster's health is judged, and basic queries on them. Pure. */
import type { StateView } from '../../../config/api.ts';
import { isPlannedDown } from '../../../config/ha/planned-shutdown.ts';
import type { Cluster, Instance, Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import type { LiveNode, NodeCopy, SharedPoolSpace } from '../../../ops/types.ts';
import type { CertificateReport } from '../../../ops/verbs/host-verbs.ts';
import type { Stranded } from '../../../placement/redundancy/stranded.ts';
import type { InstanceJobs } from '../../cluster/ha/job-watch.ts';
import type { PredictionView } from '../../cluster/ha/outlook.ts';
import { pause_at } from '../../cluster/lease/node-lease.ts';
import type { SiteSurveys } from '../../local/sites/status/status-types.ts';
import type { Problem, Subject } from './health-types.ts';

export interface Facts {
  readonly state: StateView;
  readonly cluster: Cluster;
  readonly wall_s: number;
  /** The node that has collected these facts. */
  readonly self: Node;
  /** The leader, or null if no leader answered. There are no reports of nodes then. */
  readonly leader: Node | null;
  readonly voters: readonly Node[];
  /** UUIDs of the nodes that `self` is connected to, and its own. */
  readonly connected: ReadonlySet<string>;
  readonly live: ReadonlyMap<string, LiveNode>;
  /** The hosts that `self` knows to be duplicates of a node. */
  readonly copies?: readonly NodeCopy[];
  /** Why automatic failover is on hold; '' if it is not. */
  readonly held: string;
  readonly jobs: InstanceJobs;
  /** The nodes whose instances would not fit elsewhere; null until that has been computed. */
  readonly stranded: {
    readonly time: number;
    readonly nodes: readonly Stranded[];
    /**
     * The names of the instances that would not fit elsewhere, but are exempt from the redundancy check
     * because `auto_balance` is off. They raise no alert.
     */
    readonly waived?: readonly string[];
  } | null;
  /**
   * The certificate reports by node UUID. A node that has never answered has no entry, and one without TLS
   * has null.
   */
  readonly certificates: ReadonlyMap<string, CertificateReport | null>;
  /** The space in the shared file storage directory, which the reports of the nodes do not include. */
  readonly shared_directory: SharedPoolSpace | null;
  /** The status of the paired clusters (sites). It is null or absent until they have been asked. */
  readonly sites?: SiteSurveys | null;
}

/**
 * A problem with the additional fields that alerting and grouping need. Its `text` names no object except its
 * subject.
 */
export interface Finding extends Problem {
  /** Further sentences, which may name other nodes and instances; '' if there are none. */
  readonly detail: string;
  /**
   * Replacements for `id` and `next`, for readers who may not see `detail`. They are needed if the originals
   * may name other objects.
   */
  readonly restricted?: Pick<Problem, 'id' | 'next'>;
  /**
   * The IDs of the problems that would explain this one, the likeliest first. This problem is listed below
   * the first of them that exists.
   */
  readonly causes?: readonly string[];
  /**
   * How long the problem must last before it raises an alert. The value applies with the default length of
   * the nodes' leases, and is scaled if the cluster uses another length.
   */
  readonly alert_after_s: number;
}

export const clusterSubject = ({ cluster }: Facts): Subject => ({
  type: 'cluster',
  name: cluster.cluster_name,
});

/**
 * Builds a sentence from a label and a fragment such as a node's `health_reason`. The fragment's letter case
 * is kept, because it may begin with a name.
 */
export function sentence(label: string, fragment: string): string {
  return fragment === '' ? '' : `${label}: ${fragment.replace(/\.$/, '')}.`;
}

/**
 * Returns whether a node has sent a recent report. A new leader has no reports yet, so the mesh connection
 * decides until one arrives.
 */
export function isReachable({ leader, live, connected, cluster }: Facts, node: Node): boolean {
  if (leader === null) return connected.has(node.uuid);
  if (isLost(node)) return false;
  const report = live.get(node.uuid);
  return report ? report.age_ms <= pause_at * cluster.ha.lease_ms : connected.has(node.uuid);
}

/** The current report of a node that is in service. */
export function reportOf(facts: Facts, node: Node): LiveNode | undefined {
  return !node.offline && isReachable(facts, node) ? facts.live.get(node.uuid) : undefined;
}

export const neededVoters = ({ voters }: Facts): number => Math.floor(voters.length / 2) + 1;

/** Returns whether an administrator has taken the node out of service, so that its absence is expected. */
export function isInMaintenance({ state }: Facts, node: Node): boolean {
  if (node.offline || isPlannedDown(node)) return true;
  return node.drained && !state.find('instances', `owner ${node.uuid}`).some(shouldRun);
}

export const shouldRun = ({ admin_state, forthcoming }: Instance): boolean =>
  admin_state === 'up' && !forthcoming;

export function instanceState(facts: Facts, instance: Instance): 'running' | 'stopped' | 'down' | 'unknown' {
  const node = facts.state.get('nodes', instance.owner.node);
  const report = node && reportOf(facts, node);
  if (
    report?.guests.some(
      ({ uuid, state, storage_hang }) => uuid === instance.uuid && state !== 'shutdown' && !storage_hang,
    )
  )
    return 'running';
  if (!shouldRun(instance)) return 'stopped';
  if (report !== undefined) return 'down';
  // The guest of a lost node is only known to have ended if the node was fenced, or if the guest is
  // HA-managed (`guarded`). The host's supervisor process stops such a guest when the node's lease expires.
  const has_ended = node !== undefined && isLost(node) && (instance.guarded || node.health === 'fenced');
  return facts.leader !== null && has_ended ? 'down' : 'unknown';
}

export function predictionViewOf({ state, voters, leader, wall_s, live, held }: Facts): PredictionView {
  const members = voters.map(({ member }) => member);
  return { state, wall_s, live, held, voters: members, ...(leader && { leader: leader.member }) };
}
