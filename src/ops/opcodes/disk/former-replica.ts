/**
 * Protects the secondary replica that `replace-disks` would delete before its successor is in sync. It is set
 * aside if its node has space for both. Otherwise the primary replica must first be read completely.
 */

import { usesDiskGate, volumeTemplate } from '../../../config/disk-templates.ts';
import { asideVolume } from '../../../config/disks/aside-replicas.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Disk } from '../../../config/model.ts';
import { infoOf } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import type { PoolClaim } from '../../placement-types.ts';
import { claimPoolSpace } from '../../planning/pool-claims.ts';
import { OpError } from '../../types.ts';
import { clusterOf, type InstanceFacts } from '../common/lookup.ts';

/** Claims the space for a second set of replicas on the node, or returns null. Call it inside `ctx.learn`. */
export function claimSpaceAside(
  ctx: RunContext,
  node: string,
  disks: readonly Disk[],
): readonly PoolClaim[] | null {
  const { state } = ctx;
  if (!levelHas(clusterOf(state).feature_level, 'a replica that is set aside')) return null;
  // A replica from an earlier attempt is worth more than its unfinished successor, so it stays.
  if (disks.some(({ uuid, dev_type }) => !usesDiskGate(dev_type) || state.get('aside_replicas', uuid)))
    return null;
  try {
    return claimPoolSpace(ctx, [node], disks);
  } catch (error) {
    if (error instanceof OpError) return null;
    throw error;
  }
}

/** Asks the node too, because the free space of a volume group may be on the wrong physical volumes. */
export async function fitsAside(ctx: RunContext, facts: InstanceFacts, node: string): Promise<boolean> {
  const disks = facts.disks
    .filter(({ template, spec }) => volumeTemplate(template, spec.logical_id) !== template)
    .map(({ template, spec }) => ({ template, spec: asideVolume(spec, 'kept') }));
  return disks.length === 0 || !('problem' in (await ctx.step('fit', node, 'disk.fit', { disks })));
}

/** @throws OpError unless the primary node can read every block of its replicas. */
export async function needReadablePrimary(
  ctx: RunContext,
  facts: InstanceFacts,
  holder: string,
): Promise<void> {
  await ctx.log(
    `node ${holder} cannot keep its replica until the new one is in sync, so the primary replica is read first`,
  );
  try {
    for (const { spec } of facts.disks)
      await ctx.step(`read-${spec.index}`, facts.owner.node, 'disk.compare', {
        disk: spec.uuid,
        only_own: true,
      });
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    throw new OpError(
      'OpPrereqError',
      `the replica of ${facts.name} on node ${holder} is kept, because the primary replica could not be read completely (${error.message}); use it with skein instance failover ${facts.name}, or add --early-release to delete it anyway`,
      'environment_error',
      infoOf(error),
    );
  }
}
