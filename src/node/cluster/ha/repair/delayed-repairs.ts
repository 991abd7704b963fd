/**
 * Pure functions that explain which job keeps automatic repair from starting a guest, for `instance why`,
 * `ha status`, the health report and alerts.
 */
import type { StateView } from '../../../../config/api.ts';
import type { Job } from '../../../../config/model.ts';
import { jobSummary } from '../../../base/api/job-summary.ts';
import { type InstanceJobs, instanceJobs } from '../job-watch.ts';

const named = (job: Job): string => `job ${job.id} (${jobSummary(job)})`;

/**
 * Describes the instance's unfinished repair job, or the job that a repair would wait for. Returns null if
 * there is neither. The text has no capital or full stop, so that callers can put it into a sentence.
 */
export function jobInTheWay({ holders, repairs }: InstanceJobs, uuid: string): string | null {
  const [holder, repair] = [holders.get(uuid), repairs.get(uuid)];
  if (holder === undefined) return repair ? `repair ${named(repair)} is waiting to start` : null;
  const { job, effect } = holder;
  if (job === repair) return `repair ${named(job)} is running`;
  if (repair !== undefined)
    return `repair ${named(repair)} waits for ${named(job)}${job.cancel_requested ? ', which is being interrupted' : ''}`;
  if (effect === 'ownership')
    return `${named(job)} is moving or removing the instance, and automatic repair waits for it`;
  return effect === 'power'
    ? `${named(job)} may stop the guest on purpose, so automatic repair waits for it unless the node is lost`
    : null;
}

/** Returns the result of {@link jobInTheWay} for each delayed instance that should run, sorted by name. */
export function jobsInTheWay(
  state: StateView,
): readonly { readonly instance: string; readonly reason: string }[] {
  const jobs = instanceJobs(state);
  return [...new Set([...jobs.holders.keys(), ...jobs.repairs.keys()])]
    .flatMap((uuid) => {
      const [instance, reason] = [state.get('instances', uuid), jobInTheWay(jobs, uuid)];
      return instance?.admin_state === 'up' && reason !== null ? { instance: instance.name, reason } : [];
    })
    .sort((a, b) => a.instance.localeCompare(b.instance, 'en', { numeric: true }));
}
