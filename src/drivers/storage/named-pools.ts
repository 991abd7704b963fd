/** Tells a driver where the named storage pools of its host are. */

import type { PoolName } from '../../config/disk-templates.ts';
import { pool_kinds } from '../../config/storage/pool-kinds.ts';
import type { StorageHost } from './types.ts';

export function namedLocations(host: StorageHost, storage: PoolName): readonly string[] {
  return (host.cluster()?.storage_pools ?? [])
    .filter(
      ({ kind, nodes }) =>
        pool_kinds[kind].serves === storage && (nodes?.includes(host.nodeUuid() ?? '') ?? true),
    )
    .map(({ location }) => location);
}
