/**
 * Tells the mesh (the network between agents) which cluster generation this member announces to its peers,
 * and handles a peer from another generation. Each `cluster recover` starts a new generation.
 */

import type { StateView } from '../../../config/api.ts';
import { meta_key } from '../../../config/keys.ts';
import type { ClusterGeneration, MeshCluster } from '../../../mesh/mesh-types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { MemberFile } from '../membership/member-file.ts';

export interface MeshClusterDeps {
  readonly env: Pick<Env, 'log'>;
  readonly state: Pick<StateView, 'get'>;
  readonly file: Pick<MemberFile, 'generation'>;
  readonly superseded: ((theirs: ClusterGeneration) => void) | undefined;
}

export function meshCluster({ env, state, file, superseded }: MeshClusterDeps): MeshCluster {
  return {
    own() {
      const recovery = state.get('meta', meta_key)?.recovery;
      const recovered_by = recovery ? (state.get('nodes', recovery.node)?.name ?? '') : '';
      return { generation: file.generation, recovered_s: Math.floor(recovery?.time ?? 0), recovered_by };
    },
    other(from, theirs) {
      const later = theirs.generation > file.generation;
      const fields = { member: from, theirs: theirs.generation, own: file.generation };
      if (later)
        env.log(
          'error',
          'a peer is in a later cluster generation: the cluster was recovered without this host',
          fields,
        );
      else env.log('debug', 'rejected a peer from an earlier cluster generation', fields);
      if (later) superseded?.(theirs);
    },
  };
}
