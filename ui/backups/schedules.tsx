import { confirmAction } from '../actions/action-dialog.tsx';
import { hasRights, manages, may, read_all } from '../api/session.ts';
import { Badge, JobBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { DateTime } from '../components/date-time.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { plural } from '../format.ts';
import { useProjects } from '../projects/data.ts';
import { href } from '../shell/router.ts';
import { type Schedule, useSchedules, useTargetNames } from './data.ts';
import { scheduleAction } from './schedule-actions.ts';
import { ScheduleDialog } from './schedule-dialog.tsx';

function Covers({ tags, groups, instances, project }: Schedule) {
  const rules = [...tags.map((tag) => `Tag ${tag}`), ...groups.map((group) => `Group ${group}`)];
  return (
    <>
      {rules.join(', ') || 'All'}
      <div class="hint">
        {plural(instances.length, 'instance')}
        {project && ` of ${project}`}
      </div>
    </>
  );
}

const keeps = ({ keep }: Schedule): string =>
  keep === 'all'
    ? 'All'
    : keep
        .replace('last', 'newest')
        .replace(/(\w+)=(\d+)/g, '$2 $1')
        .replaceAll(',', ', ');

const columns: readonly Column<Schedule>[] = [
  {
    title: 'Schedule',
    cell: ({ name, when }) => (
      <>
        <strong>{name}</strong>
        <div class="hint">{when}</div>
      </>
    ),
  },
  { title: 'Target', wide: true, cell: ({ target }) => target },
  { title: 'Covers', wide: true, cell: (schedule) => <Covers {...schedule} /> },
  { title: 'Keeps', wide: true, cell: keeps },
  {
    title: 'Next run',
    cell: ({ next_run }) =>
      next_run === null ? (
        <Badge tone="warn">Paused</Badge>
      ) : (
        <>
          <DateTime time={next_run} />
          <div class="hint">your local time</div>
        </>
      ),
  },
  {
    title: 'Last timed run',
    wide: true,
    cell: ({ last_job, last_status }) =>
      last_job === null ? (
        'None'
      ) : (
        <a href={href('jobs', last_job)}>
          <JobBadge status={last_status} />
        </a>
      ),
  },
];

function Buttons({
  schedule,
  targets,
}: {
  readonly schedule: Schedule;
  readonly targets: readonly string[];
}) {
  const { name, paused } = schedule;
  return (
    <div class="row-actions">
      <Button
        small
        label={`Edit ${name}`}
        onClick={() => openDialog(<ScheduleDialog targets={targets} old={schedule} />)}
      >
        Edit
      </Button>
      {(['Run', paused ? 'Resume' : 'Pause', 'Remove'] as const).map((verb) => (
        <Button
          key={verb}
          small
          label={`${verb} ${name}`}
          onClick={() => confirmAction(scheduleAction(verb, name))}
        >
          {verb}
        </Button>
      ))}
    </div>
  );
}

export function Schedules() {
  const schedules = useSchedules();
  const targets = useTargetNames();
  const projects = useProjects().data ?? [];
  const editable =
    (may('cluster', 'modify') && targets.length > 0) ||
    projects.some(({ name, backup_targets }) => manages(name) && backup_targets.length > 0);
  const buttons: Column<Schedule> = {
    title: '',
    cell: (schedule) => manages(schedule.project) && <Buttons schedule={schedule} targets={targets} />,
  };
  const add = editable && (
    <Button small icon="plus" onClick={() => openDialog(<ScheduleDialog targets={targets} />)}>
      Add a schedule
    </Button>
  );
  const empty = hasRights(read_all) ? (
    <Empty title="There are no schedules">
      A schedule backs instances up to a <a href={href('backups', 'targets')}>target</a> at fixed times.
    </Empty>
  ) : (
    <Empty title="Your projects have no schedules">
      A project's administrator can add one if the project has a backup target. The cluster's own schedules
      are not shown.
    </Empty>
  );
  return (
    <Card title="Schedules" flush actions={add}>
      <Loaded resource={schedules}>
        {(rows) => (
          <Table
            label="Schedules"
            rows={rows}
            columns={[...columns, buttons]}
            rowKey={({ name }) => name}
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function InstanceSchedules({ instance }: { readonly instance: string }) {
  const schedules = useSchedules();
  return (
    <Card title="Schedules" flush actions={<a href={href('backups', 'schedules')}>All schedules</a>}>
      <Loaded resource={schedules}>
        {(rows) => (
          <Table
            label="Schedules"
            rows={rows.filter(({ instances }) => instances.includes(instance))}
            columns={columns}
            rowKey={({ name }) => name}
            empty={
              <Empty
                title={`No schedule ${hasRights(read_all) ? '' : 'of its project '}backs up ${instance}`}
              />
            }
          />
        )}
      </Loaded>
    </Card>
  );
}
