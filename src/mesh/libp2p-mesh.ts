/** Creates the mesh that the agent uses in production, which runs over libp2p. */
import type { PrivateKey } from '@libp2p/interface';
import type { MeshEnv } from './carrier.ts';
import { createLibp2pCarrier } from './libp2p-carrier.ts';
import { MeshCore } from './mesh-core.ts';
import type { MeshCluster, RawMesh } from './mesh-types.ts';

export interface CreateMeshOptions {
  /** From `loadOrCreateIdentity`. */
  readonly private_key: PrivateKey;
  /**
   * This host's Raft member number, or 0 while it is in no cluster. `setPeers` replaces it if the list
   * contains this host's peer ID.
   */
  readonly self_member: number;
  /** Multiaddrs; port 0 takes a free one (see `RawMesh.addresses`). */
  readonly listen: readonly string[];
  readonly env: MeshEnv;
  /**
   * A number that increases with every start of this host's agent, such as its boot and restart count or its
   * start time in ms.
   */
  readonly generation: number;
  readonly cluster?: MeshCluster;
}

/**
 * Creates a mesh that listens at once, but admits no peer until `setPeers` or `serveJoin` is called. Rejects
 * if it cannot listen on an address.
 */
export async function createMesh(options: CreateMeshOptions): Promise<RawMesh> {
  const core = new MeshCore(options);
  core.start(await createLibp2pCarrier(options, core));
  return core;
}
