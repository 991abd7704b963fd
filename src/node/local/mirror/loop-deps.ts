/** The dependencies that the parts of the mirror loop (loop.ts) share. */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { VolumeGuard } from '../../base/host/volume-guard.ts';
import type { AskNode } from '../../base/peer-calls.ts';

export interface MirrorLoopDeps {
  readonly env: Env;
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'hypervisors' | 'storage' | 'mirror'>;
  readonly volumes: VolumeGuard;
  readonly node_uuid: string;
  readonly boot: number;
  /**
   * Returns null if this node has a recently renewed lease and has applied the Raft index of a recent grant,
   * and otherwise the obstacle.
   */
  mayStart(): string | null;
  readonly ask: AskNode;
  /** Is called in each pass that finds the process of a guest that has powered off. */
  onPowerOff?(driver: HypervisorDriver, instance: string): void;
  /**
   * Resolves when this node has applied the command. Rejects if it was refused, or if its outcome is unknown.
   */
  propose(command: Command): Promise<void>;
}

/** The timeout for one action on one disk. */
export const act_timeout_ms = 15_000;
