/**
 * Mass-failure protection (the "brake") keeps nodes from being declared lost by timeout when many become
 * unreachable together (docs/reference/repair.md). An administrator ends it by having those nodes declared
 * lost. Lost nodes are not counted towards a mass failure, so the decision also holds under later leaders,
 * but does not disable the protection for a later failure. Each node still needs the usual proof that its
 * guests have stopped. This file is pure.
 */
import { isPlannedDown } from '../../../config/ha/planned-shutdown.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { named } from '../../../text/names.ts';
import { decide, type HaWorld, isSuspect, no_memory, stormThreshold } from './decide.ts';
import type { HaAction } from './ha-types.ts';

type Loss = Extract<HaAction, { type: 'node-health' }>;

/**
 * Returns the node losses to record, or an error message if so many unreachable nodes cannot be declared lost
 * yet that the protection would resume. It counts the same nodes as `nextStorm` in observe.ts.
 */
export function lossesToLift(world: HaWorld): readonly Loss[] | string {
  const counted = world.nodes.filter((node) => !node.offline);
  const losses = decide({ ...world, memory: no_memory })
    .filter((action) => action.type === 'node-health')
    .filter(({ health }) => health === 'lost' || health === 'fenced');
  const left = counted.filter(
    (node) =>
      !isLost(node) &&
      !isPlannedDown(node) &&
      isSuspect(world, node.uuid) &&
      !losses.some((loss) => loss.node === node.uuid),
  );
  if (left.length > stormThreshold(counted.length))
    return `cannot resume failover yet: instances may still be running on ${named(left)}. Try again after the failover timeout, when skein ha status reports mass-failure protection`;
  return losses.map((loss) => ({
    ...loss,
    reason: `${loss.reason}; an operator resumed automatic failover`,
  }));
}
