/** Runs a step of `skein ha protect` as ordinary jobs. */
import type { Job } from '../../../src/config/model.ts';
import type { ProtectStep } from '../../../src/node/services/api/api-types.ts';
import { failureText } from '../../../src/text/terms.ts';
import { opFailure } from '../../output/job-text.ts';
import { watchJob } from '../../output/job-view.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { jobReason, type SubmitOptions } from '../../runtime/submit.ts';

function failureOf({ id, ops }: Job): string {
  const failed = ops.find(({ status }) => status === 'error');
  return failed ? `${failureText(opFailure(failed).message)} (job ${id})` : `job ${id} was canceled`;
}

/** Returns why the step failed, or null. */
export async function runStep(
  session: Session,
  { instance, text, jobs }: ProtectStep,
  options: Pick<SubmitOptions, 'reason'>,
): Promise<string | null> {
  session.terminal.err(`${instance}: ${text}\n`);
  const reason = jobReason(session, options);
  const { jobs: ids } = await session.callAgain('submit', {
    request_id: crypto.randomUUID(),
    jobs: jobs.map((ops) => ({ ops: [...ops], reason })),
  });
  const failures: string[] = [];
  for (const id of ids) {
    const watched = await watchJob(session, id, true, true);
    if (watched.type === 'detached')
      throw new CliError(
        `interrupted: job ${id} keeps running, but no further guest is changed`,
        `skein job watch ${ids.at(-1)}`,
      );
    if (watched.job.status !== 'success') failures.push(failureOf(watched.job));
  }
  return failures.join('; ') || null;
}
