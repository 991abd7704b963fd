/** The dependencies that the parts of the DRBD loop (loop.ts) share. */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { Replication } from '../../../drivers/storage/replication.ts';
import type { StorageDriver } from '../../../drivers/storage/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { AskNode } from '../../base/peer-calls.ts';
import type { FindFault } from '../mirror/failing.ts';

export interface DrbdLoopDeps {
  readonly env: Pick<Env, 'after' | 'now_ms' | 'wall_s' | 'log'>;
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'hypervisors' | 'storage'>;
  readonly node_uuid: string;
  readonly ask: AskNode;
  /**
   * Returns null if the node has a valid lease and has applied the Raft log up to the index that the lease
   * names. Otherwise it returns the reason why not.
   */
  mayStart(): string | null;
  /** Returns undefined if this host cannot run the tests. */
  findFault?(disk: string): ReturnType<FindFault> | undefined;
  /** Resolves when the entry is applied here. Rejects if it was refused or its outcome is unknown. */
  propose(command: Command): Promise<void>;
}

export interface ReplicaDeps extends DrbdLoopDeps {
  readonly template: string;
  readonly storage: StorageDriver;
  readonly replication: Replication;
  isStopped(): boolean;
}
