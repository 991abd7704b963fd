/**
 * Pure functions that predict whether the nodes that remain after a failure could elect a leader, and which
 * nodes that leader might not reach.
 */
import type { StateView } from '../../../config/api.ts';
import type { Node } from '../../../config/model.ts';
import { cutsAgents } from '../../../ops/host-problems.ts';
import { clusterOf, isLost } from '../../../ops/opcodes/common/lookup.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { named } from '../../../text/names.ts';
import { pause_at } from '../lease/node-lease.ts';

export interface QuorumView {
  readonly state: StateView;
  /** The Raft member IDs of the voters. */
  readonly voters: readonly number[];
  /** The Raft member ID of the leader. Without it, any voter may lead. */
  readonly leader?: number;
  readonly live: ReadonlyMap<string, LiveNode>;
}

export interface QuorumOutlook {
  readonly survives: boolean;
  readonly voters: number;
  readonly voters_left: number;
  /** Why the quorum is lost, if these nodes alone would not cause that. */
  readonly reason: string | null;
  /**
   * Maps the UUID of a node to the name of a voter that may be the leader after the failure and has no
   * connection to that node.
   */
  readonly cut_off: ReadonlyMap<string, string>;
}

/**
 * Returns a function that evaluates one failure. The nodes' reports are read only once, however many failures
 * are evaluated.
 */
export function quorumOutlooks(view: QuorumView): (failed: readonly Node[]) => QuorumOutlook {
  const { state, live } = view;
  const silent_ms = pause_at * clusterOf(state).ha.lease_ms;
  const isUp = (node: Node): boolean => !isLost(node) && (live.get(node.uuid)?.age_ms ?? 0) <= silent_ms;
  const voters = state.list('nodes').filter(({ member }) => view.voters.includes(member));
  const down = voters.filter((node) => !isUp(node) || live.get(node.uuid)?.data_directory_failed);
  const cuts = new Map<string, Set<string>>();
  const cut = (from: string, to: string) => cuts.set(from, (cuts.get(from) ?? new Set<string>()).add(to));
  for (const { uuid } of state.list('nodes').filter(isUp))
    for (const { peer } of live.get(uuid)?.probes?.problems.filter(cutsAgents) ?? []) {
      if (peer === undefined) continue;
      cut(uuid, peer);
      cut(peer, uuid);
    }
  const areCut = (a: Node, b: Node): boolean => cuts.get(a.uuid)?.has(b.uuid) === true;
  const isMajority = ({ length }: readonly Node[]): boolean => length > view.voters.length / 2;

  function whyLost(left: readonly Node[], failed: readonly Node[]): string | null {
    const [a, b] = left.flatMap((one) =>
      left.filter((other) => areCut(one, other)).flatMap((other) => [one, other]),
    );
    if (isMajority(left) && a && b) return `${a.name} and ${b.name} cannot reach each other`;
    const others = down.filter((node) => !failed.includes(node));
    const mute = others.find(isUp);
    if (mute) return `${mute.name} cannot vote while its data directory fails`;
    return others.length === 0 ? null : `${named(others)} ${others.length === 1 ? 'is' : 'are'} already down`;
  }

  return (failed) => {
    const left = voters.filter((node) => !down.includes(node) && !failed.includes(node));
    const electable = left.filter((one) => isMajority(left.filter((other) => !areCut(one, other))));
    const sitting = electable.filter(({ member }) => member === view.leader);
    const leaders = sitting.length > 0 ? sitting : electable;
    return {
      survives: electable.length > 0,
      voters: view.voters.length,
      voters_left: left.length,
      reason: electable.length > 0 ? null : whyLost(left, failed),
      cut_off: new Map(
        leaders.flatMap(({ uuid, name }) => [...(cuts.get(uuid) ?? [])].map((node) => [node, name] as const)),
      ),
    };
  };
}
