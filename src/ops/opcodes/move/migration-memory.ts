/**
 * Computes the memory that a live migration needs on its target. A guest with a working balloon is shrunk to
 * fit the target's free memory.
 */
import type { Instance } from '../../../config/model.ts';
import { fillBeParams } from '../../../config/params.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { leastMemory } from '../../planning/ballooning.ts';
import { clusterOf, type InstanceFacts } from '../common/lookup.ts';

/**
 * Returns the memory that the target must have free, and whether the guest can shrink to it. Call it inside
 * `ctx.learn`.
 */
export function migrationMemory(
  { state, ports }: RunContext,
  instance: Instance,
  target: string,
): { readonly memory_mib: number; readonly shrinks?: true } {
  const { maxmem } = fillBeParams(clusterOf(state), instance);
  const least_mib = leastMemory(state, instance, target);
  const guest = ports.live(instance.owner.node)?.guests.find(({ uuid }) => uuid === instance.uuid);
  const shrinks = least_mib < maxmem && guest?.balloon?.state === 'working';
  return shrinks ? { memory_mib: least_mib, shrinks } : { memory_mib: maxmem };
}

/**
 * Shrinks the guest before it is sent. The step needs no undo, because the source node gives the memory back
 * if the guest stays.
 */
export async function shrinkForMigration(
  ctx: RunContext,
  { uuid, owner }: InstanceFacts,
  memory_mib: number,
): Promise<void> {
  const args = { instance: uuid, epoch: owner.epoch, memory_mib, for_migration: true } as const;
  await ctx.step('shrink', owner.node, 'instance.balloon', args);
}
