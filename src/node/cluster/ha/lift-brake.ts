/**
 * A person lifts the storm brake (docs/reference/repair.md, "Mass-failure protection") by having the nodes declared lost that it has kept from being
 * so. Those count for no storm, so that it holds for any later leader, and for no later storm. No evidence is waived. Pure.
 */
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { named } from '../../../text/names.ts';
import { decide, type HaWorld, isSuspect, no_memory, stormThreshold } from './decide.ts';
import type { HaAction } from './ha-types.ts';

type Loss = Extract<HaAction, { type: 'node-health' }>;

/** What is to be logged; or why the brake would be on again at once. */
export function lossesToLift(world: HaWorld): readonly Loss[] | string {
  const counted = world.nodes.filter((node) => !node.offline);
  const losses = decide({ ...world, memory: no_memory })
    .filter((action) => action.type === 'node-health')
    .filter(({ health }) => health === 'lost' || health === 'fenced');
  const left = counted.filter(
    (node) => !isLost(node) && isSuspect(world, node.uuid) && !losses.some((loss) => loss.node === node.uuid),
  );
  if (left.length > stormThreshold(counted.length))
    return `cannot resume failover yet: instances may still be running on ${named(left)}. Try again after the failover timeout, when skein ha status reports mass-failure protection`;
  return losses.map((loss) => ({
    ...loss,
    reason: `${loss.reason}; an operator resumed automatic failover`,
  }));
}
