/** What the health of a cluster is judged by, and the basic questions about it. Pure. */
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
  /** Null if no leader answered. There are no reports of nodes then. */
  readonly leader: Node | null;
  readonly voters: readonly Node[];
  /** UUIDs of the nodes that `self` is connected to, and its own. */
  readonly connected: ReadonlySet<string>;
  readonly live: ReadonlyMap<string, LiveNode>;
  /** The copies of nodes that `self` knows of. */
  readonly copies?: readonly NodeCopy[];
  /** Why automatic failover is on hold; '' if it is not. */
  readonly held: string;
  readonly jobs: InstanceJobs;
  /** The nodes whose instances would not fit elsewhere; null until that has been computed. */
  readonly stranded: {
    readonly time: number;
    readonly nodes: readonly Stranded[];
    /** The names of the instances without `auto_balance` that would find no place. They raise no alert. */
    readonly waived?: readonly string[];
  } | null;
  /** By the UUID of the node. A node that has never answered is absent, and one without TLS has null. */
  readonly certificates: ReadonlyMap<string, CertificateReport | null>;
  /** The directory of shared disks, which the reports of nodes leave out. */
  readonly shared_directory: SharedPoolSpace | null;
  /** Null or absent until the other sites have been asked. */
  readonly sites?: SiteSurveys | null;
}

/** A problem as it is found. Its `text` names no object except its subject. */
export interface Finding extends Problem {
  /** Further sentences, which may name other nodes and instances; '' if there are none. */
  readonly detail: string;
  /** Replaces an ID and a remedy that may name other objects, for readers who do not get the detail. */
  readonly restricted?: Pick<Problem, 'id' | 'next'>;
  /**
   * The IDs of the problems that would explain this one, the likeliest first. It is listed below the first
   * that exists.
   */
  readonly causes?: readonly string[];
  /** How long it must last before it is worth an alert, with the default lease. */
  readonly alert_after_s: number;
}

export const clusterSubject = ({ cluster }: Facts): Subject => ({
  type: 'cluster',
  name: cluster.cluster_name,
});

/** Makes a sentence of a fragment such as a node's `health_reason`. Names keep their case. */
export function sentence(label: string, fragment: string): string {
  return fragment === '' ? '' : `${label}: ${fragment.replace(/\.$/, '')}.`;
}

/** A new leader has no reports yet, so the connection decides until one arrives. */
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

/** An administrator took it out of service, so that its absence is no surprise. */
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
  // Only a guest that its keeper guards is known to have ended with the node's lease.
  const has_ended = node !== undefined && isLost(node) && (instance.guarded || node.health === 'fenced');
  return facts.leader !== null && has_ended ? 'down' : 'unknown';
}

export function predictionViewOf({ state, voters, leader, wall_s, live, held }: Facts): PredictionView {
  const members = voters.map(({ member }) => member);
  return { state, wall_s, live, held, voters: members, ...(leader && { leader: leader.member }) };
}
