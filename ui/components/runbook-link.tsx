/**
 * Links from problems and errors to their runbooks. This module is loaded on demand, because the table of
 * runbooks is large.
 */

import { opErrorInfo } from '../../src/errors/received.ts';
import type { Runbook } from '../../src/text/runbook-pages.ts';
import { failedOp, runbookOf, runbooks, type Trouble } from '../../src/text/runbooks.ts';
import { type Job, jobError } from '../api/jobs.ts';
import { ManualLink, Notice } from './states.tsx';

/** Shows nothing if no runbook covers the trouble. */
export const RunbookLink = (trouble: Trouble) => <NamedRunbook runbook={runbookOf(trouble)} />;

export function NamedRunbook({ runbook }: { readonly runbook: Runbook | null }) {
  if (!runbook) return null;
  return (
    <div>
      <ManualLink page={`runbooks/${runbook}.html`}>Runbook: {runbooks[runbook].title}</ManualLink>
    </div>
  );
}

export function Failure(trouble: Trouble) {
  return (
    <Notice tone="bad">
      <div>{trouble.text}</div>
      <RunbookLink {...trouble} />
    </Notice>
  );
}

/** Shows nothing unless the job has failed. */
export function JobFailure({
  job,
  reword = String,
}: {
  readonly job: Job;
  readonly reword?: (text: string) => string;
}) {
  const failed = job.ops.find(({ status }) => status === 'error');
  if (!failed) return null;
  const code = (failed.result as [string, unknown[]] | null)?.[1]?.[1];
  return (
    <Failure
      {...failedOp(failed.input.OP_ID, String(code), opErrorInfo(failed))}
      text={reword(jobError(job) ?? '')}
    />
  );
}
