/** Adds types to the mesh, the RPC layer between agents, which itself accepts any method name and payload. */

import type { StateView } from '../../config/api.ts';
import type { CallOptions, RawMesh, RpcHandler } from '../../mesh/mesh-types.ts';
import type { AskNode, PeerMethod, PeerNote, PeerParams, PeerResult } from './peer-calls.ts';

/** The mesh as agents use it: calls are typed by peer-calls.ts. */
export interface Mesh extends Omit<RawMesh, 'call' | 'handle'> {
  /** See {@link RawMesh.call}. */
  call<M extends PeerMethod>(
    member: number,
    method: M,
    params: PeerParams<M>,
    options: CallOptions<PeerNote<M>>,
  ): Promise<PeerResult<M>>;
  /** See {@link RawMesh.handle}. */
  handle<M extends PeerMethod>(
    method: M,
    handler: RpcHandler<PeerParams<M>, PeerResult<M>, PeerNote<M>>,
  ): void;
}

/**
 * This cast is the only place where payloads get their types. They are not validated, because only
 * authenticated members can send them.
 */
export const typedMesh = (mesh: RawMesh): Mesh => mesh as Mesh;

const ask_timeout_ms = 10_000;

/** Returns a function that calls other nodes by their UUID. */
export function askThrough(mesh: Pick<Mesh, 'call'>, state: StateView): AskNode {
  return async (uuid, method, params, timeout_ms = ask_timeout_ms) => {
    const other = state.get('nodes', uuid);
    if (!other) throw new Error(`node ${uuid} is not in the configuration`);
    return mesh.call(other.member, method, params, { timeout_ms });
  };
}
