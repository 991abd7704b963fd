/**
 * Decides whether the replicas of an instance protect it. The catalogue and the lists both use this. Pure.
 */
import type { StateView } from '../../../config/api.ts';
import { recordedDifference } from '../../../config/disks/comparisons.ts';
import { currentNodes } from '../../../config/disks/generations.ts';
import type { Instance, Node } from '../../../config/model.ts';

export type ReplicaState =
  | { readonly is: 'in-sync' | 'differing' }
  /** `disks` are the indices of the disks that have one replica. */
  | { readonly is: 'single'; readonly disks: readonly number[] }
  /** `nodes` are the UUIDs of the nodes whose replicas are out of sync or outdated. */
  | { readonly is: 'behind'; readonly nodes: readonly string[] }
  /** The replicas were in sync when the nodes last reported. The secondary node comes first. */
  | { readonly is: 'unobserved'; readonly nodes: readonly Node[] };

/**
 * Returns the worst condition of the instance's replicas, or null if it has no replicated disk. Only a write
 * marks a replica as out of sync, so the record alone does not show that its node is gone.
 */
export function replicaState(
  state: StateView,
  instance: Instance,
  isObserved: (node: Node) => boolean,
): ReplicaState | null {
  const all = instance.disks.map((uuid) => state.get('disks', uuid)?.mirror);
  const mirrors = all.filter((mirror) => mirror !== undefined);
  if (mirrors.length === 0) return null;
  const disks = all.flatMap((mirror, index) => (mirror?.nodes.length === 1 ? index : []));
  if (disks.length > 0) return { is: 'single', disks };
  const behind = mirrors.flatMap((one) => one.nodes.filter((node) => !currentNodes(one).includes(node)));
  if (behind.length > 0) return { is: 'behind', nodes: [...new Set(behind)] };
  const nodes = [...new Set(mirrors.flatMap((one) => one.nodes))]
    .flatMap((uuid) => state.get('nodes', uuid) ?? [])
    .filter((node) => node.offline || !isObserved(node))
    .sort((a, b) => Number(a.uuid === instance.owner.node) - Number(b.uuid === instance.owner.node));
  if (nodes.length > 0) return { is: 'unobserved', nodes };
  return { is: recordedDifference(state, instance) ? 'differing' : 'in-sync' };
}

/** Says why a node does not report. The text continues `its node is`. */
export const absenceText = ({ offline, health }: Node): string =>
  offline ? 'marked offline' : health === 'lost' || health === 'fenced' ? 'down' : 'unreachable';
