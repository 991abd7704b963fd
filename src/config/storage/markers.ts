/** A marker on a pool's storage tells it from an empty mount point, and from the storage of another pool. */

import type { TableReader } from '../store/table-reader.ts';
import { pool_kinds } from './pool-kinds.ts';
import type { Pool } from './pools.ts';

export const markerOf = ({ uuid, name }: Pick<Pool, 'uuid' | 'name'>): string => uuid ?? name;

/** A named pool always needs its marker. A default pool needs it once the node has seen it. */
export function needsMarker(state: Pick<TableReader, 'get'>, pool: Pool, node_uuid: string): boolean {
  return (
    pool.origin === 'named' || state.get('pool_markers', node_uuid)?.locations[pool.name] === pool.location
  );
}

export function missingMarkerText({ name, kind, location }: Pool, node_name: string): string {
  const { label, is_directory } = pool_kinds[kind];
  return `${label} ${location} lacks the marker of storage pool ${name}: ${is_directory ? 'mount it' : 'check its disks'}, or if the storage is new, run skein storage pool mark ${name} ${node_name}`;
}
