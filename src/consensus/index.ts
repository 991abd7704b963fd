/** The public exports of the Raft implementation. */
export * from './api.ts';
export { configurationOf, decodeConfiguration, encodeConfiguration } from './core/configuration.ts';
export { LogCorruptError, LogExistsError, LogMissingError } from './log/log-errors.ts';
export {
  bootstrapLog,
  type DiskLogStore,
  type LogStoreOptions,
  log_room_bytes,
  openLogStore,
} from './log/log-store.ts';
export { type Damage, describeFault, setLogAside } from './log/set-aside.ts';
export { openReplica } from './replica/replica.ts';
export type { ReplicaDeps, ReplicaLimits, ReplicaOptions } from './replica/replica-options.ts';
export { diskSpool } from './snapshot/snapshot-spool.ts';
export type * from './types.ts';
