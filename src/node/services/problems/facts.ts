/** The facts in which the catalogue finds problems, and basic queries on them. Pure. */
import type { StateView } from '../../../config/api.ts';
import { isLostTooOften } from '../../../config/ha/losses.ts';
import { isPlannedDown } from '../../../config/ha/planned-shutdown.ts';
import type { Cluster, Instance, Job, Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import type { LiveNode, NodeCopy, SharedPoolSpace } from '../../../ops/types.ts';
import type { Stranded } from '../../../placement/redundancy/stranded.ts';
import type { InstanceJobs } from '../../cluster/ha/job-watch.ts';
import type { PredictionView } from '../../cluster/ha/outlook.ts';
import { jobInTheWay } from '../../cluster/ha/repair/delayed-repairs.ts';
import { pause_at } from '../../cluster/lease/node-lease.ts';
import type { SiteSurveys } from '../../local/sites/status/status-types.ts';
import type { Subject } from '../health/health-types.ts';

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
  /** By node UUID, why a node has failed to answer `cluster verify`. */
  readonly unanswered?: ReadonlyMap<string, string>;
  /** The space in the shared file storage directory, which the reports of the nodes do not include. */
  readonly shared_directory: SharedPoolSpace | null;
  /** The status of the paired clusters (sites). It is null or absent until they have been asked. */
  readonly sites?: SiteSurveys | null;
  /** The projects of the member who asks. Some problems are only for them. */
  readonly reader_projects?: readonly string[];
}

export const clusterSubject = ({ cluster }: Pick<Facts, 'cluster'>): Subject => ({
  type: 'cluster',
  name: cluster.cluster_name,
});

export const nodeSubject = ({ name }: Node): Subject => ({ type: 'node', name });
export const instanceSubject = ({ name }: Instance): Subject => ({ type: 'instance', name });

/** Returns the name of a node, or its UUID if it has left the cluster. */
export const nodeName = ({ state }: Pick<Facts, 'state'>, uuid: string): string =>
  state.get('nodes', uuid)?.name ?? uuid;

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

/** The nodes that have a current report, each with that report. */
export function reports(facts: Facts): readonly { readonly node: Node; readonly report: LiveNode }[] {
  return facts.state.list('nodes').flatMap((node) => {
    const report = reportOf(facts, node);
    return report === undefined ? [] : { node, report };
  });
}

/** Returns the node that a problem is about, or the primary node of its instance. */
export function nodeOfSubject({ state }: Facts, { type, name }: Subject): Node | undefined {
  if (type === 'node') return state.list('nodes').find((node) => node.name === name);
  const [instance] = type === 'instance' ? state.find('instances', `name ${name}`) : [];
  return instance && state.get('nodes', instance.owner.node);
}

/** Returns whether the subject's node should report, but does not. */
export function lacksReport(facts: Facts, subject: Subject): boolean {
  const node = nodeOfSubject(facts, subject);
  return node !== undefined && !node.offline && reportOf(facts, node) === undefined;
}

/** Returns whether a node has not yet reported to a new leader. */
export const awaitsReports = (facts: Facts): boolean =>
  facts.state.list('nodes').some((node) => isReachable(facts, node) && !facts.live.has(node.uuid));

export const neededVoters = ({ voters }: Facts): number => Math.floor(voters.length / 2) + 1;

/** Returns whether an administrator has taken the node out of service, so that its absence is expected. */
export function isInMaintenance({ state, cluster }: Facts, node: Node): boolean {
  if (node.offline || isPlannedDown(node)) return true;
  // Skein itself drains a node that keeps failing.
  if (isLostTooOften(node, cluster.ha)) return false;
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
  // The guest of a lost node is only known to have ended if the node was fenced or confirmed to be off, or if
  // the guest is HA-managed (`guarded`). The keeper stops such a guest when the node's lease expires.
  const has_ended =
    node !== undefined &&
    isLost(node) &&
    (instance.guarded || node.health === 'fenced' || node.word !== undefined);
  return facts.leader !== null && has_ended ? 'down' : 'unknown';
}

export function predictionViewOf({ state, voters, leader, wall_s, live, held }: Facts): PredictionView {
  const members = voters.map(({ member }) => member);
  return { state, wall_s, live, held, voters: members, ...(leader && { leader: leader.member }) };
}

/** The subject of an instance's problem, and the command that explains it. */
export const aboutInstance = (
  instance: Instance,
): { readonly subject: Subject; readonly command: string } => ({
  subject: instanceSubject(instance),
  command: `skein instance why ${instance.name}`,
});

/** Returns whether it is unknown if the subject's guest runs, or if a job may be changing that. */
export function isGuestUnsettled(facts: Facts, { name }: Subject): boolean {
  const [instance] = facts.state.find('instances', `name ${name}`);
  if (instance === undefined) return false;
  return jobInTheWay(facts.jobs, instance.uuid) !== null || instanceState(facts, instance) === 'unknown';
}

/** A job, such as a reboot, may keep a guest stopped or paused for this long before that is reported. */
const short_job_s = 90;

export const isYoung = ({ wall_s }: Facts, job: Job | undefined): boolean =>
  Math.abs(wall_s - (job?.start_timestamp ?? wall_s)) < short_job_s;
