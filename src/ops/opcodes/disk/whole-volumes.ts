/**
 * Keeps the recorded size of a disk equal to the size of its block device. This matters because a guest uses
 * the whole device, but a copy includes only the recorded size.
 */

import { templateOf, usesBlockDevices, volumeTemplate } from '../../../config/disk-templates.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import type { Disk } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { noCapacity } from '../../planning/no-capacity.ts';
import { OpError } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';
import { type InstanceFacts, needNode } from '../common/lookup.ts';
import { cannotTake } from '../move/target-check.ts';

type Planned = Pick<Disk, 'uuid' | 'dev_type' | 'size' | 'mode' | 'logical_id' | 'params'>;

export const hasWholeExtents = (template: string, { logical_id }: Pick<Disk, 'logical_id'>): boolean =>
  templateOf(volumeTemplate(template, logical_id)).pool === 'volume-group';

/**
 * Rounds up the sizes of new disks to what `node` will allocate, so that the recorded size is the volume's.
 * Refuses disks that do not fit.
 */
export async function fitNewDisks<D extends Planned>(
  ctx: RunContext,
  node: string,
  instance: string,
  disks: readonly D[],
): Promise<readonly D[]> {
  if (!disks.some((disk) => hasWholeExtents(disk.dev_type, disk))) return disks;
  const placed = disks.map((disk, index) => ({
    template: disk.dev_type,
    spec: volumeSpec(disk, instance, index),
  }));
  const answer = await ctx.step('fit', node, 'disk.fit', { disks: placed });
  if ('problem' in answer) throw cannotTake(needNode(ctx.state, node).name, instance, [answer.problem]);
  const fitted = disks.map((disk, at) => ({ ...disk, size: answer.sizes_mib[at]! }));
  for (const [at, { size }] of fitted.entries()) await logRounding(ctx, disks[at]!.size, size);
  return fitted;
}

/**
 * The size to record for a disk that is to grow to the size in its `spec`. Refuses if one of the nodes lacks
 * the space.
 */
export async function fitGrownDisk(
  ctx: RunContext,
  nodes: readonly string[],
  disk: PlacedDisk,
): Promise<number> {
  const { size: wanted, index, instance_name } = disk.spec;
  let size = wanted;
  if (!hasWholeExtents(disk.template, disk.spec)) return size;
  for (const [at, node] of nodes.entries()) {
    // The last node is the primary one. A secondary node that is down grows its replica later.
    const options = { tolerate_lost: at < nodes.length - 1 };
    const answer = await ctx.step(`fit-${at}`, node, 'disk.fit', { disks: [disk] }, options);
    if (answer === null) continue;
    if ('problem' in answer)
      throw noCapacity(
        `disk ${index} of instance ${instance_name} cannot grow on node ${needNode(ctx.state, node).name}: ${answer.problem}`,
        'disk',
      );
    size = Math.max(size, ...answer.sizes_mib);
  }
  await logRounding(ctx, wanted, size);
  return size;
}

async function logRounding(ctx: RunContext, wanted: number, size: number): Promise<void> {
  if (size !== wanted)
    await ctx.log(`rounded the disk size up from ${wanted} MiB to ${size} MiB, a whole number of extents`);
}

/**
 * Call it before disks are copied. Refuses if a volume was extended by hand, because the copy would lose its
 * end.
 */
export async function needRecordedSizes(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  const on_devices = facts.disks.some(({ template, spec }) =>
    usesBlockDevices(volumeTemplate(template, spec.logical_id)),
  );
  if (!on_devices || facts.forthcoming) return;
  for (const { spec } of facts.disks) {
    const found = await ctx.step(`size-${spec.index}`, facts.owner.node, 'disk.info', { disk: spec.uuid });
    if (found.size_mib <= spec.size) continue;
    throw new OpError(
      'OpPrereqError',
      `disk ${spec.index} of instance ${facts.name} is recorded with ${spec.size} MiB, but ${found.path} has ${found.size_mib} MiB; record its size first: gnt-cluster repair-disk-sizes ${facts.name}`,
      'wrong_state',
    );
  }
}
