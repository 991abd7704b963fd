/** Shows the warnings of jobs, in a page or in a toast that stays until it is dismissed. */
import type { JobWarning } from '../api/job-warnings.ts';
import { waitForJobs } from '../api/jobs.ts';
import { plural } from '../format.ts';
import { href } from '../shell/router.ts';
import { Notice } from './states.tsx';
import { toast } from './toast.tsx';

interface Props {
  readonly warnings: readonly JobWarning[];
}

function WarningList({ warnings }: Props) {
  return (
    <ul aria-label="Warnings">
      {warnings.map(({ job, text }) => (
        <li key={`${job} ${text}`}>
          {text} (<a href={href('jobs', job)}>job {job}</a>)
        </li>
      ))}
    </ul>
  );
}

export function Warnings({ warnings }: Props) {
  if (warnings.length === 0) return null;
  return (
    <Notice tone="warn">
      <strong>{plural(warnings.length, 'warning')}</strong>
      <WarningList warnings={warnings} />
    </Notice>
  );
}

/** @param failure null if the action has succeeded */
export function toastOutcome(title: string, failure: string | null, warnings: readonly JobWarning[]): void {
  const list = warnings.length > 0 && <WarningList warnings={warnings} />;
  if (failure !== null) toast(`${title}: ${failure}`, 'bad', list);
  else if (list) toast(`${title}: done, with ${plural(warnings.length, 'warning')}`, 'warn', list);
  else toast(`${title}: done`, 'ok');
}

/**
 * Follows a job that no dialog follows, and reports its warnings when it ends.
 * @param isShown whether the user is looking at a page that has the warnings already
 */
export function toastWarningsOf(job: number, title: string, isShown = (): boolean => false): void {
  waitForJobs([job], (_id, status, warnings) => {
    if (warnings.length === 0 || isShown()) return;
    toastOutcome(title, status === 'success' ? null : 'not completed. See the jobs.', warnings);
  }).catch((error: Error) => toast(`${title}: job ${job} cannot be followed. ${error.message}`, 'warn'));
}
