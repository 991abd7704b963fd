/**
 * The dependencies that are shared by the parts of the mirror loop (loop.ts), which keeps the replicas of
 * this host's mirrored disks in sync.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { VolumeGuard } from '../../base/host/volume-guard.ts';
import type { AskNode } from '../../base/peer-calls.ts';
import type { FindFault } from './failing.ts';

export interface MirrorLoopDeps {
  readonly env: Env;
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'hypervisors' | 'storage' | 'mirror'>;
  readonly volumes: VolumeGuard;
  readonly node_uuid: string;
  readonly boot: number;
  /**
   * Returns null if this node's lease from the leader was renewed recently, and the node has applied the Raft
   * log up to the index that a recent renewal named. Its state is then up to date. Otherwise it returns the
   * reason why not.
   */
  mayStart(): string | null;
  readonly ask: AskNode;
  /** Returns undefined if this host cannot run the tests. */
  findFault?(disk: string): ReturnType<FindFault> | undefined;
  /** Is called in each pass that finds the process of a guest that has powered off. */
  onPowerOff?(driver: HypervisorDriver, instance: string): void;
  /**
   * Resolves when this node has applied the command. Rejects if it was refused, or if its outcome is unknown.
   */
  propose(command: Command): Promise<void>;
}

/** The timeout for one action on one disk. */
export const act_timeout_ms = 15_000;
