import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { TargetRow } from '../../src/node/services/alerts/alert-types.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { send } from '../api/client.ts';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { Command } from '../components/command.tsx';
import { closeDialog, Dialog, openDialog } from '../components/dialog.tsx';
import { Empty, Notice, Spinner } from '../components/states.tsx';
import type { Column } from '../components/table.tsx';
import { ago, plural } from '../format.ts';
import { removeTarget, targets_url } from './alert-actions.ts';
import { severity_labels, TargetDialog, type_labels } from './alert-dialog.tsx';
import { ListCard } from './list-card.tsx';

interface Outcome {
  readonly node?: string;
  readonly error: string | null;
}

function TestDialog({ name }: { readonly name: string }) {
  const outcome = useSignal<Outcome | null>(null);
  useEffect(() => {
    send<Outcome>('POST', `${targets_url}/${name}/test`).then(
      (answer) => (outcome.value = answer),
      (error: Error) => (outcome.value = { error: error.message }),
    );
  }, []);
  const { node, error } = outcome.value ?? {};
  return (
    <Dialog title={`Test ${name}`} footer={<Button onClick={closeDialog}>Close</Button>}>
      {error === undefined && <Spinner label="Sending a test message…" />}
      {error === null && <Notice tone="ok">The target accepted a test message from {node}.</Notice>}
      {typeof error === 'string' && <Notice tone="bad">The test failed: {error}</Notice>}
      <Command commands={[['alert', 'test', name]]} />
    </Dialog>
  );
}

function delivery({ failure, pending, sent_at }: TargetRow) {
  if (failure)
    return (
      <>
        <Badge tone="bad">Failing</Badge> <span class="breakable">{failure.error}</span>
      </>
    );
  if (pending > 0) return `${plural(pending, 'alert')} waiting`;
  return sent_at === null ? 'No alert yet' : `Last sent ${ago(sent_at)}`;
}

const columns: readonly Column<TargetRow>[] = [
  {
    title: 'Type',
    cell: ({ format }) => (format === 'json' ? 'Webhook' : type_labels[format ?? 'mail']),
    wide: true,
  },
  { title: 'Destination', cell: ({ destination }) => destination, wide: true },
  { title: 'Sends', cell: ({ min_severity }) => severity_labels[min_severity], wide: true },
  { title: 'Delivery', cell: delivery },
];

function rowActions(target: TargetRow) {
  const { name } = target;
  return (
    <>
      <Button small label={`Test ${name}`} onClick={() => openDialog(<TestDialog name={name} />)}>
        Test
      </Button>
      <Button small label={`Edit ${name}`} onClick={() => openDialog(<TargetDialog target={target} />)}>
        Edit
      </Button>
      <Button small label={`Remove ${name}`} onClick={() => confirmAction(removeTarget(name))}>
        Remove
      </Button>
    </>
  );
}

export function AlertsTab() {
  return (
    <ListCard
      title="Alert targets"
      url={targets_url}
      columns={columns}
      rowActions={rowActions}
      add={{ label: 'Add a target', dialog: <TargetDialog /> }}
      empty={
        <Empty title="There are no alert targets">
          Add one to be told when a node fails or a backup is missed.
        </Empty>
      }
    />
  );
}
