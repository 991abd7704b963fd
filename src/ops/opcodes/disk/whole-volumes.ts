/** A guest uses all of a block device, but a copy takes only the recorded size of its disk. */

import { usesBlockDevices } from '../../../config/disk-templates.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';

/** Call it before disks are copied. Refuses if a volume was extended by hand, because the copy would lose its end. */
export async function needRecordedSizes(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  if (!usesBlockDevices(facts.disk_template) || facts.forthcoming) return;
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
