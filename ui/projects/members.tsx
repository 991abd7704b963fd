import { useSignal } from '@preact/signals';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { manages } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { SelectField, TextField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { Empty } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { grantRole, revokeRole } from './actions.ts';
import type { Grant, Project } from './data.ts';
import { RoleField, role_labels } from './fields.tsx';

const kinds = { user: 'Local user', group: 'Group of a realm' };

/** The dialog that changes a member's role, or adds a member if `grant` is undefined. */
function MemberDialog({ project, grant }: { readonly project: string; readonly grant?: Grant }) {
  const [kind, name, role] = [useSignal('user'), useSignal(''), useSignal<string>(grant?.role ?? 'operator')];
  const member = grant?.member ?? `${kind.value}:${name.value.trim()}`;
  return (
    <ActionDialog
      action={grantRole(project, member, role.value)}
      incomplete={grant ? grant.role === role.value : !name.value.trim()}
    >
      {grant ? (
        <p>Choose the new role of {member}.</p>
      ) : (
        <div class="field-row">
          <SelectField label="Kind" value={kind} options={Object.entries(kinds)} />
          <TextField
            label="Name"
            value={name}
            param={[
              'member',
              { reason: 'not-found', fields: { kind: 'user' } },
              { reason: 'not-found', fields: { kind: 'realm' } },
            ]}
            hint={kind.value === 'group' && 'With several realms, write REALM:GROUP.'}
            required
          />
        </div>
      )}
      <RoleField value={role} />
    </ActionDialog>
  );
}

export function Members({ project: { name, grants } }: { readonly project: Project }) {
  const buttons = (grant: Grant) => (
    <span class="row row-actions">
      <Button
        small
        label={`Edit ${grant.member}`}
        onClick={() => openDialog(<MemberDialog project={name} grant={grant} />)}
      >
        Edit
      </Button>
      <Button
        small
        label={`Remove ${grant.member}`}
        onClick={() => confirmAction(revokeRole(name, grant.member))}
      >
        Remove
      </Button>
    </span>
  );
  const columns: readonly Column<Grant>[] = [
    {
      title: 'Member',
      cell: ({ member }) => <span class="breakable">{member}</span>,
      sort: ({ member }) => member,
    },
    { title: 'Role', cell: ({ role }) => role_labels[role] },
    { title: '', cell: (grant) => manages(name) && buttons(grant) },
  ];
  const add = manages(name) && (
    <Button small icon="plus" onClick={() => openDialog(<MemberDialog project={name} />)}>
      Add a member
    </Button>
  );
  return (
    <Card title="Members" actions={add} flush>
      <Table
        label="Members"
        rows={grants}
        columns={columns}
        rowKey={({ member }) => member}
        initial_sort="Member"
        empty={<Empty title="The project has no members" />}
      />
    </Card>
  );
}
