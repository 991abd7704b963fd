/** Adds types to the mesh, the RPC layer between agents, which itself accepts any method name and payload. */

import type { CallOptions, RawMesh, RpcHandler } from '../../mesh/mesh-types.ts';
import type { PeerMethod, PeerNote, PeerParams, PeerResult } from './peer-calls.ts';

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
