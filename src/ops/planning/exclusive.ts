/** Which exclusive resources an instance gets on a node, by its own tags and those of the node's group. */
import type { StateView } from '../../config/api.ts';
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

export function exclusiveOn(
  state: Pick<StateView, 'get'>,
  instance: Pick<Instance, 'tags'>,
  node_uuid: string,
): Exclusive {
  const group = state.get('groups', state.get('nodes', node_uuid)?.group ?? '');
  return exclusiveByTags([...instance.tags, ...(group?.tags ?? [])]);
}
