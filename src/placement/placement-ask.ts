/**
 * The requests that a live cluster sends to placement, and their answers. They are plain data, so that they
 * can be passed to and from a worker thread.
 *
 * A {@link PlacementView} is a cluster together with, for each node, any reason why it accepts no instances
 * regardless of its free capacity. Such nodes are marked as offline in the view's cluster.
 */
import { counted } from '../text/quantities.ts';
import type { PlacementCluster, PlacementInstance } from './model/cluster.ts';
import type { Loss } from './redundancy/redundancy-model.ts';

export type RefusedFor =
  | 'excluded'
  | 'not-vm-capable'
  | 'offline'
  | 'drained'
  | 'not-well'
  | 'ailing'
  | 'group'
  | 'disks-elsewhere'
  | 'no-live-data'
  | 'obstacle'
  | 'policy'
  | 'memory'
  | 'disk'
  | 'cpu'
  | 'spindles'
  | 'tags'
  | 'rules';

export interface Refusal {
  readonly code: RefusedFor;
  /**
   * The reason, worded to follow the node's name, such as `needs 2048 MiB of memory, has 512 MiB free (1536
   * MiB short)`.
   */
  readonly text: string;
  /** With the code `group`: the node's group is not connected to one of the instance's networks. */
  readonly lacks_network?: true;
}

export interface NodeRefusal extends Refusal {
  /** The UUID of the node. */
  readonly node: string;
  readonly name: string;
}

export interface PlacementView {
  readonly cluster: PlacementCluster;
  /** For each node of the cluster, why it accepts no instances, or null if it accepts them. */
  readonly refusals: readonly (Refusal | null)[];
}

/**
 * What to do if placing an instance would leave the cluster unable to survive a failure: skip the check,
 * warn, or refuse the instance.
 */
export type Admission = 'off' | 'warn' | 'refuse';

/** An instance that is on no node yet. */
export type WantedInstance = Omit<PlacementInstance, 'primary' | 'secondary'>;

/** A request to find nodes for a new instance. */
export interface AllocateAsk {
  readonly type: 'allocate';
  readonly instance: WantedInstance;
  /** 2 if the instance needs a secondary node. */
  readonly node_count: 1 | 2;
  /** The UUID of the group to use, regardless of its allocation policy. Null means any allocable group. */
  readonly group: string | null;
  /** The nodes to exclude, each as its UUID and the reason to show. */
  readonly exclude: readonly (readonly [string, string])[];
  readonly admission: Admission;
  /** The failure that the {@link admission} check assumes. By default, it is the failure of any one node. */
  readonly loss?: Loss;
  /** Whether to enforce the instance policies of the groups. */
  readonly check_policy: boolean;
}

/**
 * A request to relocate an instance whose disks other nodes can access, either within its group or to a given
 * node.
 */
export interface RelocateAsk {
  readonly type: 'relocate';
  /** The UUID of the instance. */
  readonly instance: string;
  /** Whether the instance's current node is an acceptable answer too. */
  readonly may_stay: boolean;
  /**
   * The UUID of the only allowed target node, which may be in any group. Null means any node of the
   * instance's group.
   */
  readonly to: string | null;
  /** The nodes to exclude, each as its UUID and the reason to show. */
  readonly exclude?: readonly (readonly [string, string])[];
}

/**
 * A request to check whether an instance may be placed on a given node, or may be modified on its current
 * node.
 */
export interface AdmitAsk {
  readonly type: 'admit';
  /** Set if the request reserves capacity for later, so that no host will check that capacity itself now. */
  readonly reserves?: true;
  /** The proposed instance. It replaces an existing instance with the same UUID. */
  readonly instance: WantedInstance;
  /** The UUID of the primary node. */
  readonly node: string;
  /** The UUID of the secondary node. Undefined if the instance has none, or keeps its current one. */
  readonly second?: string;
  readonly admission: Admission;
  /** The failure that the {@link admission} check assumes. By default, it is the failure of any one node. */
  readonly loss?: Loss;
}

export type PlacementAsk = AllocateAsk | RelocateAsk | AdmitAsk;

export interface PlacementAnswer {
  /** The primary node, followed by the secondary if there is one. Null if no node is suitable. */
  readonly nodes: readonly { readonly node: string; readonly name: string }[] | null;
  /** The imbalance of the examined part of the cluster with the instance placed. Lower is better. */
  readonly score: number | null;
  /** If no node is suitable, why each examined node was refused, sorted by name. Otherwise it is empty. */
  readonly refused: readonly NodeRefusal[];
  /**
   * A description of a failure that the cluster could no longer survive. Null if there is none, or if it
   * already could not before.
   */
  readonly unsafe: string | null;
  /**
   * Whether soft limits were ignored, because no node satisfied them. These are overcommit ratios, and tags
   * that keep instances on different nodes.
   */
  readonly forced: boolean;
}

const max_reasons = 12;

/**
 * Formats the refusals as one line for an error message. Nodes with the same reason are grouped, and the
 * number of reasons is limited.
 */
export function explainRefusals(refused: readonly NodeRefusal[]): string {
  if (refused.length === 0) return 'the cluster has no nodes';
  const reasons = [...Map.groupBy(refused, ({ text }) => text)];
  const shown = reasons
    .slice(0, max_reasons)
    .map(([text, nodes]) => `${nodes.map(({ name }) => name).join(', ')}: ${text.replace(/^is /, '')}`);
  const others = reasons.slice(max_reasons).reduce((sum, [, nodes]) => sum + nodes.length, 0);
  return [...shown, ...(others > 0 ? [`and ${counted(others, 'more node')}`] : [])].join('; ');
}
