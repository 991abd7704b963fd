import type { StateView } from '../../../config/api.ts';
import type { NodeVerbs, VerbName } from '../../../ops/verbs/node-verbs.ts';

/**
 * Returns the arguments of a matching job step that is in progress on the node with this Raft member ID. Such
 * a step authorizes that node to access another node's data.
 */
export function findOpenStep<V extends VerbName>(
  state: StateView,
  member: number,
  verbs: readonly V[],
  matches: (args: NodeVerbs[V]['args'], verb: V) => boolean,
): NodeVerbs[V]['args'] | undefined {
  for (const step of state.list('steps')) {
    const verb = step.verb as V;
    if (step.status !== 'open' || !verbs.includes(verb)) continue;
    const args = step.args as NodeVerbs[V]['args'];
    if (state.get('nodes', step.node)?.member === member && matches(args, verb)) return args;
  }
  return undefined;
}
