import type { FirewallTotals } from '../../src/node/services/api/firewall-types.ts';
import { totalTexts } from '../../src/text/firewall-text.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { get, query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { manages, type Owned } from '../api/session.ts';
import { openDialog } from '../components/dialog.tsx';
import { Links } from '../components/links.tsx';
import { Menu } from '../components/menu.tsx';
import { Card, Facts, Grid } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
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

const totals_url = '/skein/v1/firewall/counters';

interface CardProps {
  readonly group: Group;
  readonly totalOf: ReturnType<typeof totalTexts> | undefined;
}

function GroupCard({ group, totalOf }: CardProps) {
  const { name, inst_list } = group;
  const ruleLines = (action: 'allow' | 'drop') =>
    group[action].length > 0 &&
    group[action].map((rule) => (
      <div key={rule}>
        <span class="mono breakable">{rule}</span>{' '}
        {totalOf && inst_list.length > 0 && <span class="muted nowrap">({totalOf(name, action, rule)})</span>}
      </div>
    ));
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
          ['Drop', ruleLines('drop')],
          ['Allow', ruleLines('allow') || 'No incoming connections'],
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
  // Reload the counters rarely, because each host runs a program for each of its filtered NICs.
  const totals = useResource(totals_url, () => get<FirewallTotals>(totals_url), { every_ms: 30_000 });
  const totalOf = totals.data && totalTexts(totals.data.counters);
  const warning = totals.error?.message ?? totals.data?.warnings[0];
  return (
    <Loaded resource={groups}>
      {(rows) =>
        rows.length > 0 ? (
          <>
            {warning && <Notice tone="warn">The counters are incomplete: {warning}</Notice>}
            <Grid>
              {rows.map((group) => (
                <GroupCard key={group.name} group={group} totalOf={totalOf} />
              ))}
            </Grid>
          </>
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
