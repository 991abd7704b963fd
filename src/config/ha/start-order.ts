/** Reads the order in which guests start from their tags. The functions have no side effects. */

import type { Instance } from '../instances/tables.ts';

type Tagged = Pick<Instance, 'tags'>;

const max_start_wait_s = 1_800;

function numberInTag({ tags }: Tagged, prefix: string): number {
  const value = Number(tags.find((tag) => tag.startsWith(prefix))?.slice(prefix.length));
  return Number.isFinite(value) ? value : 0;
}

/**
 * Returns the priority from the tag `skein:priority:N`. Instances with a higher priority start first. The
 * default is 0.
 */
export const instancePriority = (instance: Tagged): number => numberInTag(instance, 'skein:priority:');

/**
 * Returns the seconds from the tag `skein:start-wait:SECONDS`. Instances with a lower priority wait up to
 * this long for this guest to be ready.
 */
export const startWaitS = (instance: Tagged): number =>
  Math.min(max_start_wait_s, Math.max(0, numberInTag(instance, 'skein:start-wait:')));

/** Groups the instances by priority, with the highest priority first. */
export function startGroups<T extends Tagged>(instances: readonly T[]): T[][] {
  return [...Map.groupBy(instances, instancePriority)].sort(([a], [b]) => b - a).map(([, group]) => group);
}
