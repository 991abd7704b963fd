/** What the parts of the mirror loop share. */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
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
  /** null: a live lease whose index is applied here. */
  mayStart(): string | null;
  readonly ask: AskNode;
  /** Resolves when it is applied here; rejects when it was refused, or its outcome is not known. */
  propose(command: Command): Promise<void>;
}

/** Limits one action on one disk. */
export const act_timeout_ms = 15_000;
