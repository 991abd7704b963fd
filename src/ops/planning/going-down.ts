/**
 * Hosts that are about to be shut down: whoever else moves instances there, or from there, gives way. Pure.
 */
import type { StateView } from '../../config/api.ts';
import type { Job, Node } from '../../config/model.ts';

export const go_down_id = 'OP_NODE_GO_DOWN';

/** The job that empties the node for that, be it that it waits for its turn; undefined: there is none. */
export function goDownJob(
  jobs: readonly Job[],
  { uuid, name }: Pick<Node, 'uuid' | 'name'>,
): Job | undefined {
  return jobs.find(({ ops, end_timestamp }) => {
    const input = ops[0]?.input;
    if (end_timestamp !== null || input?.OP_ID !== go_down_id) return false;
    return [uuid, name].some((ref) => Object.values(input).includes(ref));
  });
}

export function goesDown(state: StateView, node: Pick<Node, 'uuid' | 'name'>): boolean {
  return goDownJob(state.find('jobs', 'open'), node) !== undefined;
}

/** @param so_far what was done, for people */
export const gaveWay = (node: string, so_far: string): string =>
  `interrupted because node ${node} is shutting down, and its shutdown policy now applies: ${so_far}`;
