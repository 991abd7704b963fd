/**
 * The dependencies and timeouts that are shared by the probes (periodic health checks) of the network paths
 * to other nodes.
 */
import type { Node } from '../../../../config/model.ts';
import type { Mesh } from '../../../base/typed-mesh.ts';
import type { ProbeWorld } from '../probe.ts';

export interface PathWorld extends Pick<ProbeWorld, 'env' | 'state' | 'node_uuid' | 'ask'> {
  readonly drivers: Pick<ProbeWorld['drivers'], 'paths' | 'keeper'>;
  readonly mesh: Pick<Mesh, 'handle' | 'isUp' | 'networksTo'>;
}

export const every_ms = 60_000;
/**
 * This timeout allows for one lost SYN packet. Two runs of a probe must fit into the 6 s that
 * `cluster verify` waits.
 */
export const connect_timeout_ms = 1_500;
export const ask_timeout_ms = 2_000;

/**
 * Returns whether to probe a peer in this round. A peer to which this agent has no open connection is skipped
 * most of the time, because a new connection costs more than all probes together.
 */
export const isWorthAsking = ({ mesh, env }: Pick<PathWorld, 'mesh' | 'env'>, peer: Node): boolean =>
  mesh.isUp(peer.member) || env.random() < 0.1;
