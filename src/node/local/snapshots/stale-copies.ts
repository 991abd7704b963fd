/**
 * Deletes the snapshot volumes that the Raft log marks as stale on this node, and reports that. It is idle
 * while there are none.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { Snapshot } from '../../../config/model.ts';
import type { Env } from '../../../runtime/env.ts';
import { type RemovalDeps, removeVolumes } from './volumes.ts';

export interface StaleCopyDeps extends RemovalDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'wall_s'>;
  readonly state: Pick<StateView, 'get' | 'find'>;
  /** The applied state is recent, and not a part of the log that is being replayed. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

const retry_ms = 10_000;

export function createStaleCopyRemover(deps: StaleCopyDeps): { wake(): void; stop(): void } {
  const { env, state, node_uuid } = deps;
  const stale = (): readonly Snapshot[] => state.find('snapshots', `stale ${node_uuid}`);
  let busy = false;
  let stopped = false;
  let cancelRetry: (() => void) | null = null;

  async function remove(snapshot: Snapshot): Promise<boolean> {
    const { uuid } = snapshot;
    // An earlier report with an unknown outcome may have been applied, and a new copy may be in its place.
    const isStale = (): boolean =>
      !stopped && deps.isCurrent() && state.get('snapshots', uuid)?.copies[node_uuid] === 'stale';
    try {
      if (!(await removeVolumes(deps, snapshot, isStale))) return true;
      await deps.propose({ type: 'snapshot-copy', time: env.wall_s(), uuid, node: node_uuid, status: null });
      return true;
    } catch (error) {
      env.log('warn', 'cannot delete a snapshot yet', {
        snapshot: snapshot.name,
        error: (error as Error).message,
      });
      return false;
    }
  }

  function idle(): void {
    busy = false;
    wake();
  }

  async function pass(): Promise<void> {
    let failed = false;
    for (const snapshot of stale()) if (!(await remove(snapshot))) failed = true;
    if (failed && !stopped) cancelRetry = env.after(retry_ms, idle);
    else idle();
  }

  function wake(): void {
    if (busy || stopped || stale().length === 0 || !deps.isCurrent()) return;
    busy = true;
    void pass();
  }

  return {
    wake,
    stop() {
      stopped = true;
      cancelRetry?.();
    },
  };
}
