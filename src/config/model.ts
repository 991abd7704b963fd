/**
 * Re-exports the types of a cluster's objects. They have Ganeti's names, fields and units (memory and disk
 * sizes in MiB, times in seconds as floats), so that existing tools understand them. They are plain,
 * immutable data: a change replaces the object.
 *
 * In each subdirectory, the schemas describe the fields that commands supply, and tables.ts adds the fields
 * that are only set when a command is applied.
 */

export type * from './access/tables.ts';
export type { GroupIPolicy, InstanceSpec, IPolicy, SpecRange } from './cluster/ipolicy.ts';
export type * from './cluster/tables.ts';
export type * from './devices/tables.ts';
export type * from './disks/tables.ts';
export type * from './firewall/tables.ts';
export type * from './images/tables.ts';
export type * from './instances/tables.ts';
export type * from './jobs/tables.ts';
export type * from './networks/tables.ts';
export type * from './nodes/tables.ts';
export type * from './projects/tables.ts';
export type * from './snapshots/tables.ts';
export type { TableName, Tables } from './tables.ts';
export type { Params } from './value-types.ts';
