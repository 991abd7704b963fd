/**
 * Replaces the state machine and the Raft log with a received snapshot. The state machine is replaced first,
 * durably, and then the log. After a crash in between, the log is behind the saved state machine, which the
 * next start detects and repairs (replica-start.ts). The opposite order would leave a gap. The caller
 * suspends the Raft core while the log is replaced.
 */

import type { Core } from '../core/core-api.ts';
import type { ApplyQueue } from '../replica/apply-queue.ts';
import type { LogPipeline } from '../replica/log-pipeline.ts';
import type { LogStore, ReplicaEnv, SnapshotMeta, StateMachine } from '../types.ts';
import type { Compactor } from './compactor.ts';

export interface InstallerDeps {
  readonly machine: StateMachine;
  readonly log: LogStore;
  readonly env: ReplicaEnv;
  readonly core: Core;
  readonly pipeline: LogPipeline;
  readonly apply: ApplyQueue;
  readonly compactor: Compactor;
  /** Suspends the core until `work` is done. */
  readonly hold: (work: Promise<void>) => Promise<void>;
  readonly closed: () => boolean;
  readonly installed: (meta: SnapshotMeta) => void;
}

/**
 * Installs a snapshot. Resolves with false if the state machine refused it, in which case nothing has
 * changed.
 */
export async function installSnapshot(
  deps: InstallerDeps,
  meta: SnapshotMeta,
  chunks: AsyncIterable<Uint8Array>,
): Promise<boolean> {
  const { machine, env, apply, compactor, closed } = deps;
  apply.pause();
  try {
    await compactor.idle();
    if (closed() || meta.index <= apply.index) return true;
    try {
      await machine.restore(meta, chunks);
    } catch (error) {
      // A disk error is rethrown instead of being treated as a bad snapshot. A retry would sync again after a
      // failed sync, which is unsafe.
      if (error instanceof Error && 'code' in error) throw error;
      env.log('error', 'the snapshot was refused by the state machine', {
        index: meta.index,
        error: String(error),
      });
      return false;
    }
    if (!closed()) await deps.hold(replaceLog(deps, meta));
    return true;
  } finally {
    apply.resume(apply.index, apply.term);
  }
}

async function replaceLog(deps: InstallerDeps, meta: SnapshotMeta): Promise<void> {
  const { core, pipeline, log, apply, compactor } = deps;
  await pipeline.idle();
  if (deps.closed()) return;
  apply.resume(meta.index, meta.term);
  compactor.restored(meta);
  // If the log has reached the snapshot's index meanwhile, it is kept. Its entries match the snapshot, and
  // those up to that index are not applied again.
  if (!core.fastForward(meta)) {
    const { term, vote } = pipeline.hard_state;
    await log.reset(meta, { term, vote, commit: meta.index });
    if (deps.closed()) return;
    core.installed(meta);
  }
  deps.installed(meta);
}
