/** The mesh carries any method and payload. This file gives the agents' calls their types. */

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

/** The one place where payloads get their types. Only authenticated members can send them. */
export const typedMesh = (mesh: RawMesh): Mesh => mesh as Mesh;
