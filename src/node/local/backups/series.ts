/**
 * Shared code for the node actions that work on a series, which is the set of backups of one instance in one
 * backup target.
 */

import type { BackupTarget } from '../../../config/backups/backups.ts';
import type { Series, TransferTask } from '../../../drivers/backup-store/types.ts';
import type { SeriesRef } from '../../../ops/verbs/backup-verbs.ts';
import type { ActionContext } from '../../base/steps/types.ts';
import { needMounted } from './marker.ts';
import { needTarget, openStore, type StoreWorld } from './stores.ts';
import { checkKey } from './target-key.ts';

export interface OpenSeries extends Series {
  readonly target: BackupTarget;
  /** @param text The progress message that is shown to the users who watch the job. */
  task(text: string): TransferTask;
}

export async function openSeries(
  world: StoreWorld,
  { target, name }: SeriesRef,
  ctx: Pick<ActionContext, 'signal' | 'progress'>,
): Promise<OpenSeries> {
  const found = needTarget(world.state, target);
  const store = openStore(world, found, ctx.signal);
  await needMounted(store, found);
  await checkKey(store, found);
  return {
    target: found,
    store,
    folder: name,
    task: (text) => transferTask(ctx, found.timeout_s, text),
  };
}

export function transferTask(
  { signal, progress }: ActionContext,
  timeout_s: number,
  text: string,
): TransferTask {
  return {
    signal,
    timeout_s,
    progress: (done, total) =>
      progress({ text, done: total > 0 ? done : null, total: total || null, unit: 'bytes', eta_s: null }),
  };
}
