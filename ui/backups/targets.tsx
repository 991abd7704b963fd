import { confirmAction } from '../actions/action-dialog.tsx';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card } from '../components/page.tsx';
import { Empty, Loaded, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { sentence } from '../format.ts';
import { useTargets } from './data.ts';
import { removeTarget, type Target } from './target-actions.ts';
import { AddTargetDialog, CheckTargetDialog, EditTargetDialog, target_kinds } from './target-dialogs.tsx';

function Buttons({ target }: { readonly target: Target }) {
  const { name } = target;
  return (
    <div class="row-actions">
      <Button small label={`Check ${name}`} onClick={() => openDialog(<CheckTargetDialog name={name} />)}>
        Check
      </Button>
      {may('cluster', 'modify') && (
        <>
          <Button
            small
            label={`Edit ${name}`}
            onClick={() => openDialog(<EditTargetDialog target={target} />)}
          >
            Edit
          </Button>
          <Button small label={`Remove ${name}`} onClick={() => confirmAction(removeTarget(target))}>
            Remove
          </Button>
        </>
      )}
    </div>
  );
}

const columns: readonly Column<Target>[] = [
  { title: 'Name', cell: ({ name }) => <strong>{name}</strong>, sort: ({ name }) => name },
  {
    title: 'Kind',
    wide: true,
    cell: ({ kind, node }) => (node ? `Directory on ${node}` : target_kinds[kind]),
  },
  { title: 'Location', cell: ({ location }) => <code class="breakable">{location}</code> },
  { title: 'Encrypted', wide: true, cell: ({ encrypted }) => (encrypted ? 'Yes' : 'No') },
  { title: 'Compressed', wide: true, cell: ({ compress }) => (compress ? 'Yes' : 'No') },
  { title: '', cell: (target) => <Buttons target={target} /> },
];

export function Targets() {
  const targets = useTargets();
  const add = may('cluster', 'modify') && (
    <Button small icon="plus" onClick={() => openDialog(<AddTargetDialog />)}>
      Add a target
    </Button>
  );
  const empty = (
    <Empty title="There are no backup targets">
      A target is a directory or an S3 bucket that stores backups.
    </Empty>
  );
  return (
    <Card title="Targets" flush actions={add}>
      {targets.data?.map(
        ({ name, warning }) =>
          warning && (
            <Notice key={name} tone="warn">
              {sentence(warning)}
            </Notice>
          ),
      )}
      <Loaded resource={targets}>
        {(rows) => (
          <Table
            label="Targets"
            rows={rows}
            columns={columns}
            rowKey={({ name }) => name}
            initial_sort="Name"
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}
