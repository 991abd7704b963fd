/**
 * Tells an external storage provider when two nodes need a volume for a migration, and when that ends. A
 * provider may otherwise lock the volume to one node.
 */

import { usesDrbd, usesProviders } from '../../../config/disk-templates.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';

/** Lets the provider's volumes be opened by two nodes. Call it before the target node opens the disks. */
export async function shareVolumes(
  ctx: RunContext,
  { uuid, owner, disk_template }: InstanceFacts,
): Promise<void> {
  if (!usesProviders(disk_template)) return;
  const undo = { verb: 'disk.reopen', args: { instance: uuid, use: 'exclusive' } } as const;
  await ctx.step('share-volumes', owner.node, 'disk.reopen', { instance: uuid, use: 'migration' }, { undo });
}

/**
 * Reopens the volumes for the target node alone. Call it after the source node has closed the disks. A
 * failure is only a warning, because the migration has succeeded by then.
 */
export async function claimVolumes(ctx: RunContext, facts: InstanceFacts, target: string): Promise<void> {
  if (!usesProviders(facts.disk_template)) return;
  const args = { instance: facts.uuid, use: 'exclusive' } as const;
  try {
    await ctx.step('claim-volumes', target, 'disk.reopen', args, { tolerate_lost: true });
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    await ctx.log(
      `the disks of instance ${facts.name} are not open exclusively: ${error.message}`,
      'warning',
    );
  }
}

/**
 * Opens the volumes of a storage provider or of DRBD on the primary node for `activate-disks`, or closes them
 * for `deactivate-disks`.
 */
export async function reopenVolumes(
  ctx: RunContext,
  facts: InstanceFacts,
  use: 'exclusive' | 'none',
): Promise<void> {
  if (usesProviders(facts.disk_template) || usesDrbd(facts.disk_template))
    await ctx.step('reopen-volumes', facts.owner.node, 'disk.reopen', { instance: facts.uuid, use });
}
