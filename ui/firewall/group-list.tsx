import { confirmAction } from '../actions/action-dialog.tsx';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { manages, type Owned } from '../api/session.ts';
import { openDialog } from '../components/dialog.tsx';
import { Links } from '../components/links.tsx';
import { Menu } from '../components/menu.tsx';
import { Card, Facts, Grid } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type GroupSettings, removeSecurityGroup } from './actions.ts';
import { GroupDialog } from './group-dialog.tsx';

type Group = GroupSettings &
  Owned &
  Readonly<Record<'inst_list' | 'network_list' | 'referenced_by', readonly string[]>>;

const fields = [
  'name',
  'project',
  'description',
  'allow',
  'drop',
  'inst_list',
  'network_list',
  'referenced_by',
] as const;

const ruleLines = (rules: readonly string[]) =>
  rules.length > 0 &&
  rules.map((rule) => (
    <div key={rule} class="mono breakable">
      {rule}
    </div>
  ));

function GroupCard({ group }: { readonly group: Group }) {
  const { name, inst_list } = group;
  const items = [
    { label: 'Edit…', onClick: () => openDialog(<GroupDialog group={group} />) },
    { label: 'Remove…', danger: true, onClick: () => confirmAction(removeSecurityGroup(name)) },
  ];
  return (
    <Card title={name} actions={manages(group.project) && <Menu label="Actions" items={items} />}>
      <Facts
        items={[
          ['Project', group.project || null],
          ['Description', group.description || null],
          ['Drop', ruleLines(group.drop)],
          ['Allow', ruleLines(group.allow) || 'No incoming connections'],
          ['Instances', inst_list.length > 0 ? <Links to="instances" names={inst_list} /> : 'None'],
          ['Networks', group.network_list.join(', ') || null],
          ['Named in the rules of', group.referenced_by.join(', ') || null],
        ]}
      />
    </Card>
  );
}

export function GroupList() {
  const groups = useResource('security group rows', () => query<Group>('firewall', fields), { on: ['job'] });
  return (
    <Loaded resource={groups}>
      {(rows) =>
        rows.length > 0 ? (
          <Grid>
            {rows.map((group) => (
              <GroupCard key={group.name} group={group} />
            ))}
          </Grid>
        ) : (
          <Card>
            <Empty title="There are no security groups">
              Add one to choose which connections reach an instance.
            </Empty>
          </Card>
        )
      }
    </Loaded>
  );
}
