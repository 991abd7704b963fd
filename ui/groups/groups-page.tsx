import { confirmAction } from '../actions/action-dialog.tsx';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Links } from '../components/links.tsx';
import { Menu } from '../components/menu.tsx';
import { Card, Facts, Grid, Page } from '../components/page.tsx';
import { Loaded } from '../components/states.tsx';
import { href } from '../shell/router.ts';
import { removeGroup } from './actions.ts';
import {
  AddGroupDialog,
  AssignDialog,
  type Group,
  type GroupProps,
  PolicyDialog,
  policies,
  RenameGroupDialog,
} from './dialogs.tsx';

function GroupCard(props: GroupProps) {
  const { name, alloc_policy, node_list, pinst_cnt } = props.group;
  const has_other_nodes = props.all.some((other) => other.name !== name && other.node_list.length > 0);
  const items = [
    may('cluster', 'modify') &&
      has_other_nodes && {
        label: 'Move nodes here…',
        onClick: () => openDialog(<AssignDialog {...props} />),
      },
    may('group', 'modify', name) && {
      label: 'Change placement…',
      onClick: () => openDialog(<PolicyDialog {...props} />),
    },
    may('group', 'modify', name) && {
      label: 'Rename…',
      onClick: () => openDialog(<RenameGroupDialog {...props} />),
    },
    may('group', 'remove', name) && {
      label: 'Remove…',
      danger: true,
      onClick: () => confirmAction(removeGroup(name)),
    },
  ];
  return (
    <Card title={name} actions={<Menu label="Actions" items={items} />}>
      <Facts
        items={[
          ['Nodes', node_list.length > 0 ? <Links to="nodes" names={node_list} /> : 'None'],
          ['Instances', pinst_cnt],
          ['New instances', policies[alloc_policy]],
        ]}
      />
    </Card>
  );
}

export function GroupsPage() {
  const groups = useResource(
    'node groups',
    () => query<Group>('group', ['name', 'alloc_policy', 'node_list', 'pinst_cnt']),
    { on: ['job', 'node'] },
  );
  const add = may('group', 'create') && (
    <Button kind="primary" icon="plus" onClick={() => openDialog(<AddGroupDialog all={groups.data ?? []} />)}>
      Add a group
    </Button>
  );
  return (
    <Page title="Node groups" parent={{ label: 'Nodes', href: href('nodes') }} actions={add}>
      <Loaded resource={groups}>
        {(all) => (
          <Grid>
            {all.map((group) => (
              <GroupCard key={group.name} group={group} all={all} />
            ))}
          </Grid>
        )}
      </Loaded>
    </Page>
  );
}
