import { useResource } from '../api/resource.ts';
import { JobBadge } from '../components/badge.tsx';
import { Empty } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { ago, dateTime, duration } from '../format.ts';
import { href } from '../shell/router.ts';
import { submitterText } from './job-text.ts';
import { type JobRow, loadJobs, type Timestamp } from './load-jobs.ts';

export type { JobRow };

/** All jobs in the queue, newest first. */
export function useJobRows() {
  return useResource('jobs', loadJobs, { on: ['job'], every_ms: 30_000 });
}

const seconds = (time: Timestamp) => time && time[0] + time[1] / 1e6;
const runTime = ({ start_ts, end_ts }: JobRow) => start_ts && end_ts && seconds(end_ts)! - seconds(start_ts)!;

const columns: readonly Column<JobRow>[] = [
  {
    title: 'ID',
    cell: ({ id }) => <span class="muted">{id}</span>,
    sort: ({ id }) => id,
    width: '72px',
    wide: true,
  },
  { title: 'Job', cell: ({ id, title }) => <a href={href('jobs', id)}>{title}</a> },
  {
    title: 'Status',
    cell: ({ status }) => <JobBadge status={status} />,
    sort: ({ status }) => status,
    width: '130px',
  },
  {
    title: 'Submitted by',
    cell: ({ submitter }) => submitterText(submitter),
    sort: ({ submitter }) => submitter,
    wide: true,
    width: '18%',
  },
  {
    title: 'Submitted',
    cell: ({ received_ts }) => (
      <span title={dateTime(seconds(received_ts))}>{ago(seconds(received_ts))}</span>
    ),
    wide: true,
    width: '120px',
  },
  {
    title: 'Duration',
    cell: (job) => duration(runTime(job)),
    sort: runTime,
    numeric: true,
    wide: true,
    width: '110px',
  },
];

export function JobTable({
  jobs,
  empty = 'There are no recent jobs',
}: {
  readonly jobs: readonly JobRow[];
  readonly empty?: string;
}) {
  const hint = <Empty title={empty}>Finished jobs are archived after six hours.</Empty>;
  return <Table label="Jobs" rows={jobs} columns={columns} rowKey={({ id }) => id} empty={hint} />;
}
