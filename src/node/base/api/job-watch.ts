/** Follows one job for a client until it ends. */

import { shownJob } from '../../../config/jobs/secrets.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Job } from '../../../config/model.ts';
import { startTask } from '../../../runtime/task.ts';
import type { Member } from '../member-types.ts';
import { endWithCluster, isDestroyed } from '../store/destroyed.ts';
import type { JobEvent } from './api-data.ts';
import { ApiFailure } from './api-server.ts';

/** The delay before the progress stream is requested again, for example from a new leader. */
const progress_retry_ms = 500;
const end_timeout_ms = 5_000;

export function jobOf(member: Member, id: number): Job {
  const job = member.state.get('jobs', jobKey(id));
  if (job) return job;
  if (isDestroyed(member.state)) throw clusterGone(member);
  throw new ApiFailure('not-found', `job ${id} does not exist`, 'skein job list');
}

const clusterGone = (member: Member): ApiFailure =>
  new ApiFailure('no-cluster', `cluster ${member.file.cluster_name} was destroyed`, 'skein status');

/**
 * Resolves with the job when it has ended. Until then, calls `show` for each change of the job and for each
 * progress message from the leader.
 */
export async function watchJob(
  member: Member,
  id: number,
  show: (event: JobEvent) => void,
  signal: AbortSignal,
): Promise<Job> {
  let shown: Job | null = null;
  jobOf(member, id);
  async function follow(signal: AbortSignal): Promise<void> {
    const ended = await member.leader.call(
      'lead.progress',
      { job: id, until_end: true },
      {
        timeout_ms: 24 * 3600 * 1000,
        repeat: true,
        onNote: (note) => show({ type: 'progress', ...note }),
        signal,
      },
    );
    // In a large cluster, a node without a Raft vote receives the entry that ends the job promptly only if it
    // explicitly waits for that index.
    if (ended) await member.replica.waitApplied(ended.index, end_timeout_ms);
  }
  const progress = startTask(member.env, null, {
    first_ms: null,
    every_ms: progress_retry_ms,
    on_failure: ({ message }) =>
      member.env.log('debug', 'job progress stream ended', { job: id, reason: message }),
    run: follow,
  });
  try {
    return await new Promise<Job>((resolve, reject) => {
      const check = () => {
        const job = member.state.get('jobs', jobKey(id));
        if (!job) {
          stop();
          const destroyed = isDestroyed(member.state);
          // The job was archived, or its cluster destroyed, while it was being watched. The last version that
          // was shown is the result.
          const last = shown && destroyed ? endWithCluster(shown, member.env.wall_s()) : shown;
          if (last) resolve(shownJob(last));
          else if (destroyed) reject(clusterGone(member));
          else reject(new ApiFailure('not-found', `job ${id} does not exist`));
          return;
        }
        if (job === shown) return;
        shown = job;
        show({ type: 'job', job: shownJob(job) });
        if (job.end_timestamp !== null) {
          stop();
          resolve(shownJob(job));
        }
      };
      const stop = member.onApplied(check);
      signal.addEventListener('abort', () => {
        stop();
        reject(new Error('the client disconnected'));
      });
      check();
      if (shown && (shown as Job).end_timestamp === null) progress.wake();
    });
  } finally {
    progress.stop();
  }
}
