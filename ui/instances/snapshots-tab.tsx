import { useSignal } from '@preact/signals';
import type { Doubt } from '../../src/config/copies/doubt-marks.ts';
import { doubtText } from '../../src/config/copies/doubt-text.ts';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { mayCreateBeside, mayInstance } from '../api/session.ts';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { DateTime } from '../components/date-time.tsx';
import { openDialog } from '../components/dialog.tsx';
import { TextField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { mib } from '../format.ts';
import { CloneDialog } from './dialogs.tsx';
import type { Instance } from './instance.ts';
import { createSnapshotAction, removeSnapshotAction, rollbackAction } from './snapshot-actions.ts';

interface Snapshot {
  readonly name: string;
  readonly ctime: number;
  readonly description: string | null;
  readonly status: string;
  readonly size: number;
  readonly consistency: string | null;
  readonly may_be_damaged: boolean | null;
  readonly doubt: Doubt | '' | null;
}

const fields = [
  'name',
  'ctime',
  'description',
  'status',
  'size',
  'consistency',
  'may_be_damaged',
  'doubt',
] as const;
const consistencies: Readonly<Record<string, string>> = {
  stopped: 'Guest was stopped',
  frozen: 'File systems were frozen',
  crash: 'Crash-consistent',
};

function CreateDialog({ instance }: { readonly instance: string }) {
  const name = useSignal('');
  const description = useSignal('');
  return (
    <ActionDialog action={createSnapshotAction(instance, name.value.trim(), description.value.trim())}>
      <TextField label="Name" value={name} hint="Optional. The default contains the date and time." />
      <TextField label="Description" value={description} />
    </ActionDialog>
  );
}

function Buttons({
  instance,
  snapshot: { name, ctime },
}: {
  readonly instance: Instance;
  readonly snapshot: Snapshot;
}) {
  return (
    <div class="row-actions">
      <Button small onClick={() => confirmAction(rollbackAction(instance.name, name, ctime))}>
        Roll back
      </Button>
      {mayCreateBeside(instance) && mayInstance('export', instance) && (
        <Button small onClick={() => openDialog(<CloneDialog name={instance.name} snapshot={name} />)}>
          Clone
        </Button>
      )}
      <Button small onClick={() => confirmAction(removeSnapshotAction(instance.name, name))}>
        Remove
      </Button>
    </div>
  );
}

function Name({
  snapshot: { name, status, description, may_be_damaged, doubt },
}: {
  readonly snapshot: Snapshot;
}) {
  return (
    <>
      <strong>{name}</strong> {status !== 'ready' && <Badge tone="info">{status}</Badge>}
      {may_be_damaged && <Badge tone="warn">may be damaged</Badge>}
      {doubt && <Badge tone="warn">doubtful</Badge>}
      {doubt && <div class="hint">{doubtText('It', doubt)}.</div>}
      <div class="hint">{description}</div>
    </>
  );
}

export function SnapshotsTab({ instance }: { readonly instance: Instance }) {
  const { name } = instance;
  const load = () => query<Snapshot>('snapshot', fields, ['=', 'instance', name]);
  const snapshots = useResource(`snapshots ${name}`, load, { on: ['job'] });
  const editable = mayInstance('modify', instance);
  const columns: readonly Column<Snapshot>[] = [
    { title: 'Name', cell: (snapshot) => <Name snapshot={snapshot} />, sort: (snapshot) => snapshot.name },
    {
      title: 'Taken',
      cell: ({ ctime }) => <DateTime time={ctime} />,
      // The cluster lists them in the order in which they were taken, even if a clock was wrong.
      sort: (snapshot) => snapshots.data?.indexOf(snapshot) ?? 0,
    },
    { title: 'Consistency', wide: true, cell: ({ consistency }) => consistencies[consistency ?? ''] },
    { title: 'Size', wide: true, numeric: true, cell: ({ size }) => mib(size) },
    { title: '', cell: (snapshot) => editable && <Buttons instance={instance} snapshot={snapshot} /> },
  ];
  const actions = editable && (
    <Button small icon="plus" onClick={() => openDialog(<CreateDialog instance={name} />)}>
      Take snapshot
    </Button>
  );
  const empty = (
    <Empty title="There are no snapshots">
      Take one before a risky change, so that you can roll the disks back.
    </Empty>
  );
  return (
    <Card title="Snapshots" flush actions={actions}>
      <Loaded resource={snapshots}>
        {(rows) => (
          <Table
            label="Snapshots"
            rows={rows}
            columns={columns}
            rowKey={(row) => row.name}
            initial_sort="-Taken"
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}
