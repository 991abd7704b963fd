import { useSignal } from '@preact/signals';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { hasRights, may } from '../api/session.ts';
import { LinkButton } from '../components/button.tsx';
import { NodeLink } from '../components/links.tsx';
import { Meter } from '../components/meter.tsx';
import { Card, Page } from '../components/page.tsx';
import { matchesSearch, SearchBox } from '../components/search-box.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { href } from '../shell/router.ts';
import { AddNodeButton, JoinTokens } from './add-node.tsx';
import { NodeBadge, type NodeRow, nodeRole, nodeStatus, useNodes } from './node-rows.tsx';

interface Row extends NodeRow {
  readonly cpu_ratio: number | null;
}

interface Usage {
  readonly nodes: readonly { readonly name: string; readonly cpu_ratio: number | null }[];
}

const usedRatio = (total: number | null, free: number | null) =>
  total && free !== null ? 1 - free / total : null;

const meter = (title: string, ratio: (node: Row) => number | null): Column<Row> => ({
  title,
  sort: (node: Row) => ratio(node) ?? -1,
  wide: true,
  width: '12%',
  cell: (node) => <Meter label={`${title} of ${node.name}`} value={ratio(node)} />,
});

const columns: readonly Column<Row>[] = [
  { title: 'Name', cell: ({ name }) => <NodeLink name={name} />, sort: ({ name }) => name },
  {
    title: 'Status',
    cell: (node) => <NodeBadge node={node} />,
    sort: (node) => nodeStatus(node)[0],
    width: '130px',
  },
  { title: 'Role', cell: nodeRole, sort: nodeRole, wide: true, width: '10%' },
  { title: 'Group', cell: ({ group }) => group, sort: ({ group }) => group, wide: true, width: '9%' },
  {
    title: 'Version',
    cell: ({ version }) => version,
    sort: ({ version }) => version ?? '',
    wide: true,
    width: '9%',
  },
  meter('CPU', ({ cpu_ratio }) => cpu_ratio),
  meter('Memory', ({ mtotal, mfree }) => usedRatio(mtotal, mfree)),
  meter('Storage', ({ dtotal, dfree }) => usedRatio(dtotal, dfree)),
  {
    title: 'Instances',
    cell: ({ pinst_cnt }) => pinst_cnt,
    sort: ({ pinst_cnt }) => pinst_cnt,
    numeric: true,
    width: '96px',
  },
];

export function NodeListPage() {
  const search = useSignal('');
  const usage = useResource('node usage', () => get<Usage>('/skein/v1/usage'), { every_ms: 10_000 });
  const cpu = new Map(usage.data?.nodes.map(({ name, cpu_ratio }) => [name, cpu_ratio]));
  const rowsOf = (nodes: readonly NodeRow[]) =>
    nodes
      .filter((node) =>
        matchesSearch(search.value, [
          node.name,
          node.group,
          nodeStatus(node)[0],
          nodeRole(node),
          ...node.tags,
        ]),
      )
      .map((node) => ({ ...node, cpu_ratio: cpu.get(node.name) ?? null }));
  const may_plan = hasRights(['node:read:*', 'instance:read:*']);
  const actions = (
    <>
      {may('group', 'read') && <LinkButton href={href('groups')}>Groups</LinkButton>}
      {may_plan && <LinkButton href={href('maintenance', 'balance')}>Rebalance</LinkButton>}
      {may_plan && <LinkButton href={href('maintenance', 'reboot')}>Rolling reboot</LinkButton>}
      <AddNodeButton />
    </>
  );
  return (
    <Page title="Nodes" actions={actions}>
      <Card actions={<SearchBox label="Search nodes" value={search} />} flush>
        <Loaded resource={useNodes()}>
          {(nodes) => (
            <Table
              label="Nodes"
              rows={rowsOf(nodes)}
              columns={columns}
              rowKey={({ name }) => name}
              initial_sort="Name"
              empty={<Empty title="No node matches" />}
            />
          )}
        </Loaded>
      </Card>
      {may('cluster', 'modify') && <JoinTokens />}
    </Page>
  );
}
