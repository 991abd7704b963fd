/**
 * Detects that the cluster was destroyed, on its last member: the configuration is empty, but the counters
 * are not. This depends only on the state, so a host that crashes while leaving detects it again after it has
 * replayed its Raft log.
 */
import type { StateView } from '../../../config/api.ts';
import { cluster_key, meta_key } from '../../../config/keys.ts';
import type { Job } from '../../../config/model.ts';

/**
 * Returns false for a host that has not received the Raft log yet, because its counters still have their
 * initial values.
 */
export function isDestroyed(state: StateView): boolean {
  if (state.get('cluster', cluster_key)) return false;
  return (state.get('meta', meta_key)?.next_member ?? 1) > 1;
}

/**
 * Returns the job as successfully ended if it is the job that destroyed the cluster. Its end is never
 * recorded, because no cluster remains to record it. Returns null for any other job, whose progress is
 * unknown.
 *
 * @param time The end time in Unix seconds.
 */
export function endWithCluster(job: Job, time: number): Job | null {
  const at = job.ops.findIndex((op) => op.status !== 'success');
  if (job.ops[at]?.input.OP_ID !== 'OP_CLUSTER_DESTROY' || at !== job.ops.length - 1) return null;
  return {
    ...job,
    status: 'success',
    end_timestamp: time,
    ops: job.ops.map((op, index) => (index === at ? { ...op, status: 'success', end_timestamp: time } : op)),
  };
}
