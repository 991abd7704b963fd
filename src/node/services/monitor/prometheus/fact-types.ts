/** What one node knows about itself and its instances, for `/skein/v1/metrics/node`. */
import type { BackupStatus } from '../../../../config/backups/backups.ts';
import type { HostCounters } from '../../../../drivers/host/host-counters.ts';
import type { GuestCounters } from '../../../../drivers/hypervisor/usage-types.ts';
import type { TaskReport } from '../../../../runtime/task-registry.ts';
import type { PoolFigures } from '../usage-types.ts';

export interface HostFacts {
  readonly counters: HostCounters;
  readonly pools: readonly PoolFigures[];
  /** By hypervisor: whether it has answered in time. */
  readonly collectors: readonly (readonly [string, boolean])[];
  readonly collect_s: number;
  readonly raft: {
    readonly is_leader: boolean;
    readonly has_leader: boolean;
    readonly term: number;
    readonly commit: number;
    readonly applied: number;
    readonly voters: number;
    readonly reachable_voters: number;
  };
  readonly lease: { readonly stage: string; readonly left_s: number };
  /** The status of the agent's background tasks. An agent of an earlier release does not report it. */
  readonly tasks?: readonly Omit<TaskReport, 'problem'>[];
}

export interface InstanceFacts {
  readonly name: string;
  /** The guest's usage counters, or null if the guest is not running. */
  readonly counters: GuestCounters | null;
  /** One for each replicated disk. */
  readonly replicas: readonly {
    readonly disk: number;
    readonly in_sync: boolean;
    /** The bytes that are left to copy, or null unless a resync is running. */
    readonly left_bytes: number | null;
    readonly stalled: boolean;
  }[];
  readonly backups: readonly BackupStatus[];
  /** Null if no backup schedule covers the instance. */
  readonly backup_overdue: boolean | null;
}

export interface NodeFacts {
  readonly node: string;
  readonly sample_age_s: number;
  readonly state_age_s: number;
  /** The facts about the host itself, or null if the client may not read the node. */
  readonly host: HostFacts | null;
  /** The instances that this node is the primary of. */
  readonly instances: readonly InstanceFacts[];
}
