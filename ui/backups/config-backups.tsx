/** The backups of the cluster's configuration in each encrypted target. */
import { confirmAction } from '../actions/action-dialog.tsx';
import { call, type Result } from '../api/calls.ts';
import { jobSucceeded } from '../api/events.ts';
import { ownsCluster } from '../api/owner.ts';
import { useResource } from '../api/resource.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { dateTime } from '../format.ts';
import { href } from '../shell/router.ts';
import { saveConfig, scheduleConfig } from './config-actions.ts';
import { ConfigRestoreDialog } from './config-restore.tsx';
import { useSchedules } from './data.ts';

type Saved = Result<'config-backup.list'>['backups'][number];

function TargetCard({ target }: { readonly target: string }) {
  const resource = useResource(`configurations ${target}`, () => call('config-backup.list', { target }), {
    on: (event) => jobSucceeded(event, /^OP_BACKUP_CONFIG/),
  });
  const lacks_schedule = useSchedules().data?.every((each) => each.target !== target || each.paused);
  const enabled = resource.data?.enabled;
  const title = `Configuration backups in ${target}`;
  const columns: readonly Column<Saved>[] = [
    { title: 'Taken', cell: ({ time }) => dateTime(time), sort: ({ time }) => time },
    {
      title: 'Cluster',
      cell: ({ this_cluster, cluster_uuid }) =>
        this_cluster ? 'This cluster' : `Another cluster (${cluster_uuid})`,
    },
    {
      title: '',
      numeric: true,
      cell: ({ id }) =>
        ownsCluster() && (
          <Button small onClick={() => openDialog(<ConfigRestoreDialog target={target} id={id} />)}>
            Restore
          </Button>
        ),
    },
  ];
  const actions = resource.data && (
    <>
      <Button small onClick={() => confirmAction(scheduleConfig(target, !enabled))}>
        {enabled ? 'Stop saving by schedule' : 'Save by schedule'}
      </Button>
      <Button small icon="plus" onClick={() => confirmAction(saveConfig(target))}>
        Save now
      </Button>
    </>
  );
  return (
    <Card title={title} flush actions={actions}>
      {enabled && lacks_schedule && (
        <Notice tone="warn">
          Nothing is saved automatically until {target} has an active{' '}
          <a href={href('backups', 'schedules')}>schedule</a>.
        </Notice>
      )}
      <Loaded resource={resource}>
        {({ backups }) => (
          <Table
            label={title}
            rows={backups}
            columns={columns}
            rowKey={({ id }) => id}
            initial_sort="-Taken"
            empty={<Empty title="The configuration has not been saved here" />}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function ConfigBackups() {
  const load = async () =>
    (await call('backup.list', { targets_only: true })).targets.filter(
      ({ encrypted, reserved }) => encrypted && !reserved,
    );
  const none = (
    <Card>
      <Empty title="There is no encrypted target">
        The configuration contains secrets, so it needs one. Add it under{' '}
        <a href={href('backups', 'targets')}>Targets</a>.
      </Empty>
    </Card>
  );
  return (
    <Loaded resource={useResource('encrypted targets', load)}>
      {(targets) =>
        targets.length === 0 ? none : targets.map(({ name }) => <TargetCard key={name} target={name} />)
      }
    </Loaded>
  );
}
