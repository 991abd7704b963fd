/**
 * Moves the snapshots of local disks along with an instance in a move or a migration. They are copied before
 * the guest is affected. The old copies are not marked as stale before the owner has changed, so the
 * owner has every snapshot at every moment.
 */

import type { StateView } from '../../../config/api.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import { levelHas } from '../../../config/levels.ts';
import { movesSnapshots, snapshotsOf } from '../../../config/snapshots/snapshots.ts';
import { isDryRun } from '../../engine/dry-run.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { clusterOf, type InstanceFacts } from '../common/lookup.ts';
import { awaitDeletion, copyIfMissing, setCopy } from '../snapshot/snapshot-copies.ts';
import { refuseSnapshots } from '../snapshot/snapshot-lookup.ts';
import type { Target } from './target-check.ts';

/** A copy of a snapshot that is not needed after the move. */
export interface OldCopy {
  readonly snapshot: string;
  readonly node: string;
}

/**
 * Call it inside `ctx.learn`.
 * @throws OpError if the instance has snapshots that cannot be moved.
 */
export function needMovableSnapshots(state: StateView, facts: InstanceFacts): void {
  if (!movesSnapshots(facts.disk_template))
    refuseSnapshots(state, facts, `move its ${facts.disk_template} disks`);
  if (!levelHas(clusterOf(state).feature_level, 'moving local snapshots'))
    refuseSnapshots(state, facts, 'move its local disks below feature level 4');
}

/**
 * Gives the target a copy of each snapshot, which a rollback of the job discards. Without snapshots, it
 * records no step.
 */
export async function sendSnapshots(
  ctx: RunContext,
  facts: InstanceFacts,
  target: Target,
): Promise<readonly OldCopy[]> {
  if (facts.snapshots === undefined) return [];
  const all = await ctx.learn('snapshots', () =>
    snapshotsOf(ctx.state, facts.uuid).map(({ uuid, name, copies }) => ({
      uuid,
      name,
      nodes: Object.keys(copies),
    })),
  );
  for (const { uuid, name } of all) {
    if (!isDryRun(ctx)) await ctx.log(`copying snapshot ${name} to node ${target.name}`);
    await copyIfMissing(ctx, uuid, target.uuid, { undo: true });
  }
  return all.flatMap(({ uuid, nodes }) =>
    nodes.filter((node) => node !== target.uuid).map((node) => ({ snapshot: uuid, node })),
  );
}

/**
 * Returns the commands that mark the old copies as stale, with or after the change of the owner. The state
 * machine refuses them if a snapshot would lose its last copy.
 */
export function dropOldCopies(ctx: RunContext, old: readonly OldCopy[]): readonly JobCommand[] {
  return old.map(({ snapshot, node }) => setCopy(ctx, snapshot, node, 'stale'));
}

/**
 * Waits until the old snapshot copies are deleted. Call it before the old disks are removed, or LVM would try
 * to remove the same snapshots at the same time.
 */
export async function awaitOldCopies(ctx: RunContext, old: readonly OldCopy[]): Promise<void> {
  if (old.length === 0) return;
  for (const node of await awaitDeletion(
    ctx,
    old.map(({ snapshot }) => snapshot),
  ))
    await ctx.log(
      `node ${node} has not deleted its copies of the snapshots yet, and will do so as soon as it can`,
      'warning',
    );
}
