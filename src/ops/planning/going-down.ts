/**
 * Pure functions that detect hosts which are about to shut down. Other jobs that move instances to or from
 * such a host must yield to the shutdown.
 */
import type { StateView } from '../../config/api.ts';
import type { Job, Node } from '../../config/model.ts';

export const go_down_id = 'OP_NODE_GO_DOWN';

/**
 * Returns the unfinished job, running or still waiting, that empties the node for its shutdown. Returns
 * undefined if there is none.
 */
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

/**
 * Returns the message of a job that was interrupted by a node's shutdown.
 * @param so_far Describes for the user what the job has done so far.
 */
export const gaveWay = (node: string, so_far: string): string =>
  `interrupted because node ${node} is shutting down, and its shutdown policy now applies: ${so_far}`;
