import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { InstanceBadge } from '../components/badge.tsx';
import { Card, Page } from '../components/page.tsx';
import { Loaded } from '../components/states.tsx';
import { Table } from '../components/table.tsx';

type Row = { name: string; status: string };

export function InstanceListPage() {
  const instances = useResource('instances', () => query<Row>('instance', ['name', 'status']), {
    on: ['instance', 'job'],
  });
  return (
    <Page title="Instances">
      <Card flush>
        <Loaded resource={instances}>
          {(rows) => (
            <Table
              label="Instances"
              rows={rows}
              rowKey={(row) => row.name}
              columns={[
                { title: 'Name', cell: (row) => row.name },
                { title: 'Status', cell: (row) => <InstanceBadge status={row.status} /> },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
