/** What the probes of network paths need, and their common limits. */
import type { Node } from '../../../../config/model.ts';
import type { Mesh } from '../../../base/typed-mesh.ts';
import type { ProbeWorld } from '../probe.ts';

export interface PathWorld extends Pick<ProbeWorld, 'env' | 'state' | 'node_uuid' | 'ask'> {
  readonly drivers: Pick<ProbeWorld['drivers'], 'paths' | 'keeper'>;
  readonly mesh: Pick<Mesh, 'handle' | 'isUp' | 'networksTo'>;
}

export const every_ms = 60_000;
/** It allows for one lost SYN. Two runs must fit into the 6 s that `cluster verify` waits. */
export const connect_timeout_ms = 1_500;
export const ask_timeout_ms = 2_000;

/**
 * A new mesh connection costs more than all probes together, so most turns of an unconnected peer are
 * skipped.
 */
export const isWorthAsking = ({ mesh, env }: Pick<PathWorld, 'mesh' | 'env'>, peer: Node): boolean =>
  mesh.isUp(peer.member) || env.random() < 0.1;
