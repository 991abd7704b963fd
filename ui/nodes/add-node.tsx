/** Creates a join token, and lists those that no host has used yet. */
import { useSignal } from '@preact/signals';
import { commandLine } from '../actions/action.ts';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { get, query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { session } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { CheckField, type Option, SelectField, TextField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { Secret } from '../components/secret.tsx';
import { type Column, Table } from '../components/table.tsx';
import { dateTime } from '../format.ts';
import { addNode, type JoinOptions, join_tokens_url, revokeJoinToken } from './join-actions.ts';

interface JoinToken extends JoinOptions {
  readonly id: string;
  readonly expires: number;
}

const lifetimes: readonly Option[] = [
  ['1', '1 hour'],
  ['24', '1 day'],
  ['168', '1 week'],
];

function instructions(name: string, { token, expires }: { token: string; expires: number }) {
  return (
    <>
      <p>
        Install Skein on the new host, and run this command there as root. It works once, until{' '}
        {dateTime(expires)}.
      </p>
      <Secret label="Join command" text={commandLine(['join', ...(name ? ['--name', name] : []), token])} />
    </>
  );
}

function AddNodeDialog() {
  const groups = useResource('groups to join', () => query<{ name: string }>('group', ['name'])).data ?? [];
  const [typed, group, hours] = [useSignal(''), useSignal(''), useSignal('1')];
  const [runs_guests, votes] = [useSignal(true), useSignal(true)];
  const name = typed.value.trim();
  const options = { group: group.value, vm_capable: runs_guests.value, master_capable: votes.value };
  return (
    <ActionDialog<{ token: string; expires: number }>
      action={addNode(name, Number(hours.value), options)}
      incomplete={groups.length !== 1 && group.value === ''}
      result={(answer) => instructions(name, answer)}
    >
      <TextField label="Name (optional)" value={typed} hint="The default is the name of the host." />
      {groups.length > 1 && (
        <SelectField
          label="Node group"
          value={group}
          options={[['', 'Choose a group'], ...groups.map((each) => each.name)]}
        />
      )}
      <SelectField label="Token is valid for" value={hours} options={lifetimes} />
      <CheckField label="The node may run instances" value={runs_guests} />
      <CheckField label="The node may vote and become the leader" value={votes} />
    </ActionDialog>
  );
}

export function AddNodeButton() {
  if (!session.value?.rights.includes('*:*')) return null;
  return (
    <Button kind="primary" icon="plus" onClick={() => openDialog(<AddNodeDialog />)}>
      Add a node
    </Button>
  );
}

const columns: readonly Column<JoinToken>[] = [
  { title: 'Group', cell: ({ group }) => group },
  { title: 'ID', cell: ({ id }) => <code>{id}</code>, wide: true },
  { title: 'Expires', cell: ({ expires }) => dateTime(expires) },
  {
    title: 'Actions',
    numeric: true,
    cell: ({ id }) => (
      <Button small label={`Revoke ${id}`} onClick={() => confirmAction(revokeJoinToken(id))}>
        Revoke
      </Button>
    ),
  },
];

export function JoinTokens() {
  const { data = [] } = useResource('join tokens', () => get<JoinToken[]>(join_tokens_url), {
    on: ['node'],
    every_ms: 30_000,
  });
  if (data.length === 0) return null;
  return (
    <Card title="Unused join tokens" flush>
      <Table label="Unused join tokens" rows={data} columns={columns} rowKey={({ id }) => id} />
    </Card>
  );
}
