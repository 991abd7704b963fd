/**
 * Deletes this node's copies of disk snapshots that the Raft log marks as stale, which means that they are no
 * longer wanted here, and records their deletion in the log. It does nothing while there are no stale copies.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { Snapshot } from '../../../config/model.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { type RemovalDeps, removeVolumes } from './volumes.ts';

export interface StaleCopyDeps extends RemovalDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'now_ms' | 'wall_s'>;
  readonly state: Pick<StateView, 'get' | 'find'>;
  /** Returns whether the applied state is up to date, and not an old state from a replay of the Raft log. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

const retry_ms = 10_000;

export function createStaleCopyRemover(deps: StaleCopyDeps): { wake(): void; stop(): void } {
  const { env, state, node_uuid } = deps;
  const stale = (): readonly Snapshot[] => state.find('snapshots', `stale ${node_uuid}`);
  const hasWork = (): boolean => stale().length > 0 && deps.isCurrent();

  async function remove(snapshot: Snapshot): Promise<void> {
    const { uuid } = snapshot;
    // Check again just before each deletion. An earlier report of a deletion, whose outcome was unknown, may
    // have been applied, and a new copy may have been created since.
    const isStale = (): boolean =>
      !task.signal.aborted && deps.isCurrent() && state.get('snapshots', uuid)?.copies[node_uuid] === 'stale';
    if (await removeVolumes(deps, snapshot, isStale))
      await deps.propose({ type: 'snapshot-copy', time: env.wall_s(), uuid, node: node_uuid, status: null });
    else if (isStale()) throw new Error('no other copy of it is known to exist');
  }

  const task: Task = startTask(env, 'stale-snapshots', {
    first_ms: null,
    every_ms: () => (hasWork() ? 0 : null),
    retry_ms,
    on_failure: ['warn', 'cannot delete a snapshot yet'],
    async run() {
      for (const snapshot of hasWork() ? stale() : [])
        await remove(snapshot).catch((error: Error) => task.fail(error, { snapshot: snapshot.name }));
    },
  });
  return { wake: task.resume, stop: task.stop };
}
