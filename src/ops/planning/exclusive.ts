/** Which exclusive resources an instance gets on a node, by its own tags and those of the node's group. */

import type { StateView } from '../../config/api.ts';
import { pinsMemory } from '../../config/devices/pools.ts';
import type { Instance } from '../../config/model.ts';
import { exclusiveCpus, hasExclusiveMemory } from '../../placement/rules/rule-tags.ts';

/**
 * Whether the guest gets dedicated CPUs (`numa` if they may span NUMA nodes) and dedicated memory. These
 * fields are part of the specification with which the guest is started.
 */
export interface Exclusive {
  readonly exclusive?: 'cpu' | 'numa';
  readonly exclusive_memory?: true;
}

export function exclusiveByTags(tags: readonly string[]): Exclusive {
  const exclusive = exclusiveCpus(tags);
  return { ...(exclusive && { exclusive }), ...(hasExclusiveMemory(tags) && { exclusive_memory: true }) };
}

/** Returns the instance's tags, and the tag for exclusive memory if it has a PCI device. */
export const impliedTags = (instance: Pick<Instance, 'tags' | 'devices'>): readonly string[] =>
  pinsMemory(instance) && !hasExclusiveMemory(instance.tags)
    ? [...instance.tags, 'skein:memory:exclusive']
    : instance.tags;

export function exclusiveOn(
  state: Pick<StateView, 'get'>,
  instance: Pick<Instance, 'tags' | 'devices'>,
  node_uuid: string,
): Exclusive {
  const group = state.get('groups', state.get('nodes', node_uuid)?.group ?? '');
  return exclusiveByTags([...impliedTags(instance), ...(group?.tags ?? [])]);
}
