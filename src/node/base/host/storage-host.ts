/** Gives the storage drivers the cluster's settings and the disk and node parameters of this host. */

import type { StateView } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import { fillDiskParams, fillNdParams } from '../../../config/params.ts';
import type { StorageHost } from '../../../drivers/storage/types.ts';

export interface Membership {
  readonly state: Pick<StateView, 'get'>;
  readonly node_uuid: string;
}

/** @param membership Returns null while this host is not in a cluster. */
export function storageHost(membership: () => Membership | null): StorageHost {
  const cluster: StorageHost['cluster'] = () => membership()?.state.get('cluster', cluster_key);
  return {
    cluster,
    nodeUuid: () => membership()?.node_uuid,
    diskParams(template) {
      const { state, node_uuid = '' } = membership() ?? {};
      const group = state?.get('groups', state.get('nodes', node_uuid)?.group ?? '');
      return fillDiskParams(cluster() ?? { diskparams: {} }, group, template);
    },
    nodeParams() {
      const { state, node_uuid = '' } = membership() ?? {};
      const node = state?.get('nodes', node_uuid);
      const none = { ndparams: {} };
      return fillNdParams(cluster() ?? none, state?.get('groups', node?.group ?? '') ?? none, node ?? none);
    },
  };
}
