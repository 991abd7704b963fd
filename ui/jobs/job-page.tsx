import { get, path } from '../api/client.ts';
import { isFinished, type Job, jobLog, jobWarnings, useJob } from '../api/jobs.ts';
import { useResource } from '../api/resource.ts';
import { JobBadge } from '../components/badge.tsx';
import { LinkButton } from '../components/button.tsx';
import { JobLog } from '../components/job-progress.tsx';
import { InstanceLink, NodeLink } from '../components/links.tsx';
import { Card, Facts, Grid, Page } from '../components/page.tsx';
import { JobFailure } from '../components/runbook-link.tsx';
import { Empty, Notice, Spinner } from '../components/states.tsx';
import { Warnings } from '../components/warnings.tsx';
import { dateTime, duration } from '../format.ts';
import { href, type PageProps } from '../shell/router.ts';
import { JobControls } from './job-controls.tsx';
import { plan_opcodes, submitterText } from './job-text.ts';
import { type JobRow, loadJobs } from './load-jobs.ts';

type Progress = ReturnType<typeof useJob>['progress'];

/** What an unfinished job is doing, or what it waits for. */
function Activity({ job, progress }: { readonly job: Job; readonly progress: Progress }) {
  const url = path`/skein/v1/jobs/${job.id}/why`;
  const { data } = useResource(url, () => get<{ why: string | null }>(url), { on: ['job'], every_ms: 2_000 });
  return (
    <Card title="Progress">
      <p role="status">
        {progress?.text ?? data?.why ?? `The job is ${job.status}.`}
        {progress?.eta_s != null && ` (${duration(progress.eta_s)} left)`}
      </p>
      <progress
        aria-label="Progress"
        {...(progress?.total ? { value: progress.done ?? 0, max: progress.total } : {})}
      />
    </Card>
  );
}

function Details({ job, row }: { readonly job: Job; readonly row: JobRow | undefined }) {
  const submitter = row?.submitter ?? null;
  const { instance_name, node_name } = job.ops[0]!.input;
  const { received_timestamp, start_timestamp, end_timestamp } = job;
  const reason = job.reason.filter(
    ([source, text]) => text !== '' && ['gnt:user', 'skein', 'skein:repair'].includes(source),
  );
  return (
    <Facts
      items={[
        ['Job', job.id],
        ['Submitted by', submitter !== null && submitterText(submitter)],
        ['Reason', reason.length > 0 && reason.map(([, text]) => text).join('; ')],
        [
          'Instance',
          typeof instance_name === 'string' && (
            <InstanceLink name={row?.names.get(instance_name) ?? instance_name} />
          ),
        ],
        ['Node', typeof node_name === 'string' && <NodeLink name={row?.names.get(node_name) ?? node_name} />],
        ['Submitted', dateTime(received_timestamp)],
        ['Finished', end_timestamp && dateTime(end_timestamp)],
        ['Duration', start_timestamp && end_timestamp && duration(end_timestamp - start_timestamp)],
      ]}
    />
  );
}

const parameterLines = ({ OP_ID, ...parameters }: Job['ops'][number]['input']): string =>
  [OP_ID, ...Object.entries(parameters).map(([name, value]) => `  ${name}: ${JSON.stringify(value)}`)].join(
    '\n',
  );

export function JobPage({ params }: PageProps) {
  const id = Number(params['id']);
  const { job, progress, error } = useJob(id);
  const row = useResource(`job ${id}`, () => loadJobs(['=', 'id', id])).data?.[0];
  const parent = { label: 'Jobs', href: href('jobs') };
  if (!job)
    return (
      <Page title={`Job ${params['id']}`} parent={parent}>
        {error ? <Empty title="This job cannot be shown">{error.message}</Empty> : <Spinner />}
      </Page>
    );
  const actions = (
    <>
      {job.ops[0]!.input.OP_ID in plan_opcodes && (
        <LinkButton href={href('maintenance', 'jobs', id)}>Show the steps</LinkButton>
      )}
      <JobControls job={job} />
    </>
  );
  return (
    <Page
      title={row?.title ?? `Job ${id}`}
      parent={parent}
      badge={<JobBadge status={job.status} />}
      actions={actions}
    >
      {error && <Notice tone="warn">This may be out of date. {error.message}</Notice>}
      <JobFailure job={job} />
      <Warnings warnings={jobWarnings(job)} />
      {!isFinished(job.status) && <Activity job={job} progress={progress} />}
      <Card title="Log">
        {jobLog(job).length > 0 ? (
          <JobLog job={job} />
        ) : (
          <p class="muted">The job has not logged anything.</p>
        )}
      </Card>
      <Grid>
        <Card title="Details">
          <Details job={job} row={row} />
        </Card>
        <Card title="Parameters">
          <pre>{job.ops.map(({ input }) => parameterLines(input)).join('\n')}</pre>
        </Card>
      </Grid>
    </Page>
  );
}
