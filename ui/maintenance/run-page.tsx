/**
 * Follows a drain, a rebalance or a rolling reboot step by step, and shows where it deviates from the plan.
 */

import { useMemo } from 'preact/hooks';
import { awaitedReboot } from '../../src/errors/released-messages.ts';
import { query } from '../api/client.ts';
import { isFinished, type Job, jobLog, jobWarnings, useJob } from '../api/jobs.ts';
import { useResource } from '../api/resource.ts';
import { Badge, JobBadge } from '../components/badge.tsx';
import { JobLog } from '../components/job-progress.tsx';
import { Card, Page } from '../components/page.tsx';
import { JobFailure } from '../components/runbook-link.tsx';
import { Empty, Loaded, Notice, Spinner } from '../components/states.tsx';
import { Warnings } from '../components/warnings.tsx';
import { plural } from '../format.ts';
import { JobControls } from '../jobs/job-controls.tsx';
import { plan_opcodes } from '../jobs/job-text.ts';
import { href, type PageProps } from '../shell/router.ts';
import { batchesChanged, type ChildJob, type FollowedStep, followPlan, type Run } from './follow.ts';
import { shownPlan } from './shown-plans.ts';
import { StepList } from './step-list.tsx';

interface Row extends ChildJob {
  readonly reason: readonly (readonly [source: string, text: string, time: number])[];
  readonly oplog: readonly (readonly (readonly [number, unknown, string, unknown])[])[];
}

/** The job is read before its children, so that a finished job never seems to have skipped its last step. */
async function loadRun(id: number): Promise<Run | null> {
  const [own] = await query<Row>('job', ['status', 'oplog'], ['=', 'id', id]);
  if (!own) return null;
  const later = await query<Row>('job', ['id', 'status', 'ops', 'reason'], ['>', 'id', id]);
  const isChild = ({ reason }: Row) =>
    reason.findLast(([source]) => source.startsWith('gnt:opcode:'))?.[1].startsWith(`job=${id};`);
  const log = own.oplog.flat().map((line) => String(line[3]));
  return { status: own.status, log, children: later.filter(isChild).sort((a, b) => a.id - b.id) };
}

function badgeOf({ status, job }: FollowedStep) {
  if (status === 'planned' || status === 'skipped')
    return <Badge>{status === 'planned' ? 'Planned' : 'Not run'}</Badge>;
  return (
    <>
      {job !== null && (
        <a class="hint" href={href('jobs', job)}>
          Job {job}
        </a>
      )}
      <JobBadge status={status} />
    </>
  );
}

function Steps({ id, run }: { readonly id: number; readonly run: Run }) {
  const shown = useMemo(() => shownPlan(id), [id]);
  const rows = followPlan(shown, run);
  const done = rows.filter(({ status }) => status === 'success').length;
  const reordered = shown !== null && batchesChanged(shown, run);
  const changed = reordered || rows.some(({ change }) => change !== null);
  const ask = awaitedReboot(run.log.at(-1) ?? '');
  return (
    <>
      {ask && !isFinished(run.status) && (
        <Notice tone="warn">The job is waiting for you to reboot {ask}.</Notice>
      )}
      {changed && (
        <Notice tone="warn">
          <strong>The plan has changed since it was shown.</strong>{' '}
          {reordered
            ? 'The nodes are rebooted in other batches, which the log lists.'
            : 'The steps that differ are marked.'}
        </Notice>
      )}
      {shown !== null && !changed && run.status === 'success' && (
        <Notice tone="ok">The plan was carried out as it was shown.</Notice>
      )}
      {shown === null && (
        <Notice>
          This job was not started from a plan in this tab, so only the steps that have begun are listed.
        </Notice>
      )}
      <Card title={shown === null ? 'Steps' : `${done} of ${plural(rows.length, 'step')} done`} flush>
        {rows.length > 0 ? (
          <StepList items={rows.map((row) => ({ ...row, badge: badgeOf(row) }))} />
        ) : (
          <Empty title={isFinished(run.status) ? 'No instance was moved' : 'No step has begun yet'} />
        )}
      </Card>
    </>
  );
}

function titleOf({ id, ops }: Job): string {
  const { OP_ID, node_name, skein_drain } = ops[0]!.input;
  const kind =
    OP_ID === 'OP_NODE_EVACUATE' && !skein_drain ? 'Evacuate' : (plan_opcodes[OP_ID] ?? `Job ${id}`);
  return typeof node_name === 'string' ? `${kind} ${node_name}` : kind;
}

export function RunPage({ params }: PageProps) {
  const id = Number(params['id']);
  const { job, error } = useJob(id);
  const run = useResource(`run ${id}`, () => loadRun(id), {
    on: ['job', 'node'],
    ...(job && !isFinished(job.status) && { every_ms: 2_000 }),
  });
  const parent = { label: 'Maintenance', href: href('maintenance') };
  if (!job)
    return (
      <Page title={`Job ${params['id']}`} parent={parent}>
        {error ? <Empty title="This job cannot be shown">{error.message}</Empty> : <Spinner />}
      </Page>
    );
  const paused = !isFinished(job.status) && job.hold;
  return (
    <Page
      title={titleOf(job)}
      parent={parent}
      badge={paused ? <Badge tone="warn">Paused</Badge> : <JobBadge status={job.status} />}
      actions={<JobControls job={job} />}
    >
      <JobFailure job={job} />
      <Warnings warnings={jobWarnings(job)} />
      {paused && <Notice tone="warn">The job is waiting to be resumed: {paused}</Notice>}
      <Loaded resource={run}>
        {(data) => (data ? <Steps id={id} run={data} /> : <Empty title="The job has been archived" />)}
      </Loaded>
      {jobLog(job).length > 0 && (
        <Card title="Log" actions={<a href={href('jobs', id)}>Job {id}</a>}>
          <JobLog job={job} last={50} />
        </Card>
      )}
    </Page>
  );
}
