/**
 * What is asked of placement inside a cluster, and what it answers: plain data that can go to a worker thread
 * and back.
 *
 * A {@link PlacementView} is a cluster with, of each node, why nobody may be put on it whatever its figures
 * are; such nodes are offline in the cluster.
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
  /** Follows the node's name: `needs 2048 MiB of memory, has 512 MiB free (1536 MiB short)`. */
  readonly text: string;
  /** With the code `group`: the node's group is not connected to one of the instance's networks. */
  readonly lacks_network?: true;
}

export interface NodeRefusal extends Refusal {
  /** uuid. */
  readonly node: string;
  readonly name: string;
}

export interface PlacementView {
  readonly cluster: PlacementCluster;
  /** Of each node of the cluster; null: it takes instances. */
  readonly refusals: readonly (Refusal | null)[];
}

/** What becomes of an instance after which a loss could no longer be made up for. */
export type Admission = 'off' | 'warn' | 'refuse';

/** An instance that is on no node yet. */
export type WantedInstance = Omit<PlacementInstance, 'primary' | 'secondary'> & {
  /**
   * The parameter `storage` of its disks, if they have their own. It selects the pool whose space the view
   * shows.
   */
  readonly storage?: string;
};

/** A place for a new instance. */
export interface AllocateAsk {
  readonly type: 'allocate';
  readonly instance: WantedInstance;
  /** 2: with a copy. */
  readonly node_count: 1 | 2;
  /** uuid of the only group that will do, whatever its policy of allocation; null: any allocable one. */
  readonly group: string | null;
  /** uuids of nodes that will not do, with the text to show. */
  readonly exclude: readonly (readonly [string, string])[];
  readonly admission: Admission;
  /** What loss {@link admission} is about; absent: that of any one node. */
  readonly loss?: Loss;
  /** Whether the instance policies of the groups count. */
  readonly check_policy: boolean;
}

/** Another place for an instance whose disks other nodes reach: in its group, or where somebody wants it. */
export interface RelocateAsk {
  readonly type: 'relocate';
  /** uuid. */
  readonly instance: string;
  /** Its own node will do too. */
  readonly may_stay: boolean;
  /** uuid of the only node that will do, in whatever group; null: any of its group. */
  readonly to: string | null;
  /** Nodes that will not do: uuid and reason. */
  readonly exclude?: readonly (readonly [string, string])[];
}

/** Whether an instance may be on a node that somebody named, or may become what it is to be where it is. */
export interface AdmitAsk {
  readonly type: 'admit';
  /** Its room is to be kept for later: no host will be asked for it now. */
  readonly reserves?: true;
  /** In place of the one with its uuid, if there is one. */
  readonly instance: WantedInstance;
  /** uuid. */
  readonly node: string;
  /** uuid of the node of its second copy; absent: it has none, or keeps the one that it has. */
  readonly second?: string;
  readonly admission: Admission;
  /** What loss {@link admission} is about; absent: that of any one node. */
  readonly loss?: Loss;
}

export type PlacementAsk = AllocateAsk | RelocateAsk | AdmitAsk;

export interface PlacementAnswer {
  /** The node, and the one of the copy; null: none will do. */
  readonly nodes: readonly { readonly node: string; readonly name: string }[] | null;
  /** Of the part of the cluster that was looked at, with the instance there; the least is best. */
  readonly score: number | null;
  /** By name; of the nodes that were looked at, only where none will do. */
  readonly refused: readonly NodeRefusal[];
  /** What loss could no longer be made up for, in words; null: none, or it was so before. */
  readonly unsafe: string | null;
  /** Soft limits (ratios, exclusion tags) were waived, because nothing else would do. */
  readonly forced: boolean;
}

const most_reasons = 12;

/**
 * Refusals in one line, for an error message: nodes with the same reason together, and not more reasons than
 * can be read.
 */
export function explainRefusals(refused: readonly NodeRefusal[]): string {
  if (refused.length === 0) return 'the cluster has no nodes';
  const reasons = [...Map.groupBy(refused, ({ text }) => text)];
  const shown = reasons
    .slice(0, most_reasons)
    .map(([text, nodes]) => `${nodes.map(({ name }) => name).join(', ')}: ${text.replace(/^is /, '')}`);
  const others = reasons.slice(most_reasons).reduce((sum, [, nodes]) => sum + nodes.length, 0);
  return [...shown, ...(others > 0 ? [`and ${counted(others, 'more node')}`] : [])].join('; ');
}
