/**
 * What the planned shutdown of hosts means for instances, replicas and the quorum
 * (docs/internals/shutdown.md). If shutdowns leave too few voters for a quorum, the remaining nodes are
 * "disarmed": they keep their guests running although they cannot renew their leases. The functions have no
 * side effects.
 */

import { meta_key } from '../keys.ts';
import type { Instance, Node } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

type Reader = Pick<TableReader, 'get'>;

/**
 * The prefix of a node's `disarmed` ID if a planned shutdown has disarmed the node, rather than
 * `skein ha disarm`.
 */
export const shutdown_disarm_prefix = 'shutdown-';

/**
 * Whether the instance was stopped for the shutdown of its host, so that it starts only when that host is
 * back. An administrator who confirms that the host is off ends the wait.
 * @param node the owner of the instance
 */
export function waitsForHost(
  { home }: Pick<Instance, 'home'>,
  node: Pick<Node, 'returns' | 'shutdown' | 'word' | 'boot'>,
): boolean {
  if (node.word !== undefined && node.word.boot === node.boot) return false;
  return node.returns !== undefined && (home !== undefined || node.shutdown !== undefined);
}

/**
 * Whether the node was left without a quorum by planned shutdowns, and has not reported since that it is
 * armed.
 */
export const isDisarmedForShutdown = ({ disarmed }: Pick<Node, 'disarmed'>): boolean =>
  disarmed?.startsWith(shutdown_disarm_prefix) === true;

/** Whether the node's absence is expected. Without a quorum, a host cannot record its own shutdown. */
export const isPlannedDown = (node: Pick<Node, 'returns' | 'disarmed'>): boolean =>
  node.returns !== undefined || isDisarmedForShutdown(node);

/**
 * Whether too few reachable voters for a quorum will be left once the hosts that are shutting down are off.
 */
export function endsQuorum(
  state: Reader,
  { reachable, needed }: { readonly reachable: readonly string[]; readonly needed: number },
): boolean {
  return reachable.filter((uuid) => state.get('nodes', uuid)?.shutdown !== 'leaving').length < needed;
}

/**
 * Whether a running guest must now stop writing to its secondary replica on this node. Once the quorum is
 * lost, no replica can be marked out of sync, and the guest would stall when that host is switched off.
 */
export function secondaryLeaves(state: Reader, secondary: string): boolean {
  return (
    state.get('nodes', secondary)?.shutdown === 'leaving' ||
    state.get('meta', meta_key)?.shutdown_disarm !== undefined
  );
}
