/**
 * Adds or grows mirrored disks without a resync. New space needs none, because the storage drivers make it
 * read as zeros on both replicas (docs/internals/mirror.md, "Growing, adding and removing disks").
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import { levelHas } from '../../../config/levels.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { clusterOf, type InstanceFacts } from '../common/lookup.ts';
import { permitFor } from './secondary-permit.ts';

type Grow = Extract<Command, { type: 'disk-grow' }>;

export function skipsEmptySpace(state: StateView, facts: InstanceFacts): boolean {
  const is_allowed = levelHas(clusterOf(state).feature_level, 'new disk space without a resync');
  return is_allowed && usesDiskGate(facts.disk_template) && !facts.forthcoming;
}

/**
 * Returns the commands that record both replicas of each disk as identical. The disks must have just been
 * created on both nodes, and not been written to.
 */
export function emptyDiskCommands(
  { uuid, owner }: InstanceFacts,
  disks: readonly string[],
  time: number,
): readonly JobCommand[] {
  const subject = { time, uuid, if_epoch: owner.epoch };
  return disks.flatMap((disk): readonly JobCommand[] => [
    { type: 'mirror-in-sync', ...subject, disk, if_disk_epoch: 1 },
    { type: 'mirror-even', ...subject, disks: [{ uuid: disk, if_epoch: 1 }] },
  ]);
}

/** The size of a node's replica in MiB, or null if the node cannot tell. */
async function sizeOn(ctx: RunContext, node: string, disk: string): Promise<number | null> {
  try {
    const info = await ctx.step('replica-size', node, 'disk.info', { disk }, { tolerate_lost: true });
    return info?.exists ? info.size_mib : null;
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    return null;
  }
}

/**
 * Records that a mirrored disk has grown from `before_mib`. Where possible, the record preserves which of its
 * old data is in sync, so that the growth causes no resync.
 */
export async function commitMirrorGrowth(
  ctx: RunContext,
  facts: InstanceFacts,
  nodes: readonly string[],
  before_mib: number,
  grow: Grow,
): Promise<void> {
  const { uuid, owner, hypervisor, admin_state } = facts;
  const { disk } = grow;
  const sizes: (number | null)[] = [];
  for (const node of nodes) sizes.push(await sizeOn(ctx, node, disk));
  // Detect a volume that an administrator has enlarged by hand. Nothing has zeroed that space, so the
  // replicas may differ there.
  const is_enlarged = sizes.some((size) => size !== null && size > before_mib);
  const guest =
    admin_state === 'up'
      ? null
      : await ctx.step(
          'guest',
          owner.node,
          'instance.state',
          { instance: uuid, hypervisor },
          { tolerate_lost: true },
        );
  if (is_enlarged || !ctx.state.get('disks', disk)?.mirror?.even) await permitFor(ctx, facts, 'resync');
  await ctx.commitNow('grow', (): readonly JobCommand[] => {
    const { epoch, even, in_sync } = ctx.state.get('disks', disk)!.mirror!;
    const subject = { time: ctx.wall(), uuid, if_epoch: owner.epoch };
    if (is_enlarged && even)
      return [{ type: 'mirror-alone', ...subject, disks: [{ uuid: disk, if_epoch: epoch }] }, grow];
    if (is_enlarged || even || sizes.includes(null)) return [grow];
    const zeroed: Grow = { ...grow, zeroed: true };
    if (guest?.runs !== false || in_sync.length < 2) return [zeroed];
    return [zeroed, { type: 'mirror-in-sync', ...subject, disk, if_disk_epoch: epoch + 1 }];
  });
}
