import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { InstanceBadge } from '../components/badge.tsx';
import { InstanceLink } from '../components/links.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { mib } from '../format.ts';

interface Row {
  readonly name: string;
  readonly status: string;
  readonly os: string;
  readonly 'be/vcpus': number;
  readonly 'be/maxmem': number;
}

const columns: readonly Column<Row>[] = [
  { title: 'Name', cell: ({ name }) => <InstanceLink name={name} />, sort: ({ name }) => name },
  { title: 'Status', cell: ({ status }) => <InstanceBadge status={status} />, sort: ({ status }) => status },
  { title: 'OS', cell: ({ os }) => os, wide: true },
  {
    title: 'vCPUs',
    cell: (row) => row['be/vcpus'],
    sort: (row) => row['be/vcpus'],
    numeric: true,
    wide: true,
  },
  { title: 'Memory', cell: (row) => mib(row['be/maxmem']), sort: (row) => row['be/maxmem'], numeric: true },
];

export function NodeInstances({ name }: { readonly name: string }) {
  const load = () =>
    query<Row>('instance', ['name', 'status', 'os', 'be/vcpus', 'be/maxmem'], ['=', 'pnode', name]);
  const instances = useResource(`instances of ${name}`, load, {
    on: ['instance', 'node', 'job'],
    every_ms: 10_000,
  });
  const empty = <Empty title="This node has no instances" />;
  return (
    <Card title="Instances" flush>
      <Loaded resource={instances}>
        {(rows) => (
          <Table
            label={`Instances on ${name}`}
            rows={rows}
            columns={columns}
            rowKey={(row) => row.name}
            initial_sort="Name"
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}
