/**
 * An instance removal that fails while it deletes disks leaves an instance without them. This file plays the
 * administrator, who then repeats the removal.
 */
import type { Acts } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';

/**
 * Submits each such removal again.
 * @param repeated The requests that were already submitted. New ones are added to it.
 */
export function repeatRemovals(cluster: SimCluster, acts: Acts, repeated: Set<string>): void {
  const state = cluster.leader()?.member.state;
  if (state === undefined) return;
  for (const { id, ops, end_timestamp } of state.list('jobs'))
    for (const { input, status, result } of ops) {
      if (input.OP_ID !== 'OP_INSTANCE_REMOVE' || status !== 'error') continue;
      const request = `client-removal-${id}`;
      if (repeated.has(request) || !JSON.stringify(result).includes('remove-disk-')) continue;
      const [instance] = state.find('instances', `name ${input['instance_name']}`);
      // A later instance may have taken the name.
      if (instance?.admin_state !== 'down' || instance.ctime > (end_timestamp ?? 0)) continue;
      repeated.add(request);
      acts.perform({ do: 'submit', request, ops: [input] });
    }
}
