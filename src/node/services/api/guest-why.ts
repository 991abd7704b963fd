/**
 * What `instance why` says about the guest itself: that it is starting or paused, and how it last ended.
 * Pure.
 */

import type { StateView } from '../../../config/api.ts';
import type { Instance, Job } from '../../../config/model.ts';
import { recordedEnding, reportedEnding } from '../../../ops/guest-endings.ts';
import { haltRemedy, haltText } from '../../../ops/guest-halts.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { utcTime } from '../../../text/utc-time.ts';
import { instanceJobs } from '../../cluster/ha/job-watch.ts';
import { isStarting } from '../query/guest-condition.ts';

export interface GuestWhy {
  readonly lines: readonly string[];
  /** True if the instance's node still has the console output from before the guest ended. */
  readonly has_last_words: boolean;
}

/** These opcodes start a new guest process, which replaces the console output on the instance's node. */
const new_process = /^OP_INSTANCE_(STARTUP|REBOOT|FAILOVER|MIGRATE|MOVE|REINSTALL|REMAKE)$/;

function endingLine(state: StateView, instance: Instance, report: LiveNode | undefined): GuestWhy {
  const reported = reportedEnding(instance, report);
  if (reported) return { lines: [`its guest has ended: ${reported.text}`], has_last_words: true };
  const isAbout = ({ ops, received_timestamp }: Job): boolean =>
    received_timestamp >= instance.ctime &&
    ops.some(({ input }) => input['instance_name'] === instance.name && new_process.test(input.OP_ID));
  const jobs = state.list('jobs').filter(isAbout);
  jobs.sort((a, b) => b.id - a.id);
  const at = jobs.findIndex(recordedEnding);
  const job = jobs[at];
  if (job === undefined) return { lines: [], has_last_words: false };
  const when = utcTime(job.received_timestamp);
  return {
    lines: [`its guest last ended before the automatic repair at ${when}: ${recordedEnding(job)?.text}`],
    has_last_words: at === 0 && job.ops[0]?.input.OP_ID === 'OP_INSTANCE_STARTUP',
  };
}

/**
 * @param report The report of the instance's node.
 * @param time Unix seconds.
 */
export function guestWhy(
  state: StateView,
  instance: Instance,
  report: LiveNode | undefined,
  time: number,
): GuestWhy {
  const guest = report?.guests.find(({ uuid }) => uuid === instance.uuid);
  const { lines, has_last_words } = endingLine(state, instance, report);
  // Ignore a pause that is due to a full disk, because `instance why` reports that in a separate line.
  const halt = guest?.full_disks ? undefined : guest?.halt;
  return {
    lines: [
      ...(isStarting(instance, guest, () => instanceJobs(state)) ? ['its guest is starting'] : []),
      ...(halt ? [`its guest ${haltText(halt)}; ${haltRemedy(state, instance, halt, time)}`] : []),
      ...lines,
    ],
    has_last_words,
  };
}
