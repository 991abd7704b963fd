/** Declares the table of the default storage pools that need their markers. */
import { table } from '../store/declare-table.ts';

/** Its key is the UUID of the node. A reinstalled host has a new UUID, so it begins without a record. */
interface PoolMarkers {
  /** The location at which the node has seen the marker, by the name of the default pool. */
  readonly locations: Readonly<Record<string, string>>;
}

export const storage_tables = { pool_markers: table<PoolMarkers>({ level: 6, disposable: true }) };
