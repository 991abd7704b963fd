import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card, Page } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { AnonymousNotice } from '../settings/anonymous-notice.tsx';
import { href } from '../shell/router.ts';
import { quota_resources } from './actions.ts';
import { type Project, useProjects } from './data.ts';
import { ProjectDialog } from './dialogs.tsx';
import { usageOf } from './usage.tsx';

const columns: readonly Column<Project>[] = [
  {
    title: 'Name',
    cell: ({ name }) => <a href={href('projects', name)}>{name}</a>,
    sort: ({ name }) => name,
  },
  ...quota_resources.map(
    (resource): Column<Project> => ({
      title: resource.label,
      wide: resource.key !== 'instances',
      cell: (project) => usageOf(project, resource),
      sort: ({ usage }) => usage[resource.key],
    }),
  ),
];

const empty = (
  <Empty title="There are no projects">
    A project gives a team its own instances and a quota. The cluster must require authentication.
  </Empty>
);

export function ProjectListPage() {
  const is_admin = may('cluster', 'modify');
  const add = is_admin && (
    <Button kind="primary" icon="plus" onClick={() => openDialog(<ProjectDialog />)}>
      Add a project
    </Button>
  );
  return (
    <Page title="Projects" actions={add}>
      {is_admin && <AnonymousNotice />}
      <Card flush>
        <Loaded resource={useProjects()}>
          {(rows) => (
            <Table
              label="Projects"
              rows={rows}
              columns={columns}
              rowKey={({ name }) => name}
              initial_sort="Name"
              empty={empty}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
