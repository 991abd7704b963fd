/** The mirrored instances whose secondary replica is not known to be in sync. */

import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { InstanceLink, NodeLink } from '../components/links.tsx';
import { Card } from '../components/page.tsx';
import { RunbookLink } from '../components/runbook-link.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { plural } from '../format.ts';
import { ReplicaDialog } from './replica-dialog.tsx';
import { isInSync, replicaText } from './replica-state.tsx';

interface Row {
  readonly name: string;
  readonly pnode: string;
  readonly snodes: readonly string[];
  readonly mirror: string | null;
}

const columns: readonly Column<Row>[] = [
  { title: 'Instance', cell: ({ name }) => <InstanceLink name={name} />, sort: ({ name }) => name },
  {
    title: 'Primary node',
    cell: ({ pnode }) => <NodeLink name={pnode} />,
    sort: ({ pnode }) => pnode,
    wide: true,
  },
  { title: 'State', cell: ({ mirror }) => replicaText(mirror!) },
  {
    title: '',
    numeric: true,
    cell: ({ name, snodes }) =>
      may('instance', 'move', name) && (
        <Button
          small
          label={`Rebuild the replica of ${name}`}
          onClick={() => openDialog(<ReplicaDialog instance={{ name, snodes }} />)}
        >
          Rebuild
        </Button>
      ),
  },
];

export function Replicas() {
  const load = () => query<Row>('instance', ['name', 'pnode', 'snodes', 'mirror'], ['?', 'mirror']);
  return (
    <Loaded resource={useResource('replicas', load, { on: ['instance', 'node'], every_ms: 5_000 })}>
      {(mirrored) => {
        const behind = mirrored.filter(({ mirror }) => !isInSync(mirror));
        if (behind.length === 0)
          return (
            mirrored.length > 0 && (
              <Notice tone="ok">
                All replicas are in sync ({plural(mirrored.length, 'mirrored instance')}).
              </Notice>
            )
          );
        return (
          <Card title={`Replicas that need attention: ${behind.length} of ${mirrored.length}`} flush>
            <Notice tone="warn">
              Do not count on these instances to fail over. A replica catches up by itself while both nodes
              are up.
              <RunbookLink kind="replica-out-of-sync" text="" />
            </Notice>
            <Table
              label="Replicas that need attention"
              rows={behind}
              columns={columns}
              rowKey={({ name }) => name}
              initial_sort="Instance"
            />
          </Card>
        );
      }}
    </Loaded>
  );
}
