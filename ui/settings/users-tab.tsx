import { useSignal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import type { UserRow } from '../../src/node/base/api/api-data.ts';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { session } from '../api/session.ts';
import { Button, LinkButton } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { CheckField, PasswordField, TextField } from '../components/fields.tsx';
import { Empty } from '../components/states.tsx';
import type { Column } from '../components/table.tsx';
import { href } from '../shell/router.ts';
import { addUser, changeUser, removeUser, type UserChanges, users_url } from './access-actions.ts';
import { AnonymousNotice } from './anonymous-notice.tsx';
import { ListCard } from './list-card.tsx';
import { mayGrant, useRights } from './rights-field.tsx';
import { rightsText } from './rights-text.ts';

function useNewPassword(label: string, hint: string) {
  const [first, second] = [useSignal(''), useSignal('')];
  const differs = first.value !== second.value;
  const fields = (
    <>
      <PasswordField label={label} value={first} hint={hint} param="password" />
      <PasswordField
        label="Repeat the password"
        value={second}
        error={differs && second.value !== '' && 'The passwords differ.'}
      />
    </>
  );
  return { text: first.value, differs, fields };
}

function AddUserDialog() {
  const name = useSignal('');
  const password = useNewPassword('Password', 'Use at least 8 characters. The user can change it later.');
  const { rights, field, complete } = useRights(undefined, true);
  const incomplete = !name.value.trim() || !password.text || password.differs || !complete;
  return (
    <ActionDialog action={addUser(name.value.trim(), password.text, rights)} incomplete={incomplete}>
      <TextField label="Name" value={name} param={['name', name_taken]} required />
      {password.fields}
      {field}
    </ActionDialog>
  );
}

function EditUserDialog({ user }: { readonly user: UserRow }) {
  const { rights, field, complete } = useRights(user.rights, true);
  const initial = useRef(rights).current;
  const password = useNewPassword(
    'New password',
    'Leave it empty to keep the password. A new one logs the user out.',
  );
  const disable_totp = useSignal(false);
  const changes: UserChanges = {
    ...(rights.join(' ') !== initial.join(' ') && { rights }),
    ...(password.text !== '' && { password: password.text }),
    ...(disable_totp.value && { totp: false }),
  };
  const incomplete = Object.keys(changes).length === 0 || password.differs || !complete;
  return (
    <ActionDialog action={changeUser(user.name, changes)} incomplete={incomplete}>
      {field}
      {password.fields}
      {user.totp && (
        <CheckField
          label="Turn off two-factor authentication"
          value={disable_totp}
          hint="Use this if the user has lost their phone."
        />
      )}
    </ActionDialog>
  );
}

function rowActions(user: UserRow) {
  const { name, rights } = user;
  if (name === session.value?.name)
    return (
      <LinkButton small href={href('account')}>
        Your account
      </LinkButton>
    );
  if (!mayGrant(rights)) return null;
  return (
    <>
      <Button small label={`Edit ${name}`} onClick={() => openDialog(<EditUserDialog user={user} />)}>
        Edit
      </Button>
      <Button small label={`Remove ${name}`} onClick={() => confirmAction(removeUser(name))}>
        Remove
      </Button>
    </>
  );
}

const columns: readonly Column<UserRow>[] = [
  { title: 'Rights', cell: ({ rights }) => rightsText(rights), wide: true },
  { title: 'Two-factor authentication', cell: ({ totp }) => (totp ? 'On' : 'Off'), wide: true },
  { title: 'Sessions', cell: ({ sessions }) => sessions, numeric: true, wide: true },
];

export function UsersTab() {
  return (
    <>
      <AnonymousNotice />
      <ListCard
        title="Users"
        url={users_url}
        columns={columns}
        rowActions={rowActions}
        add={{ label: 'Add a user', dialog: <AddUserDialog /> }}
        empty={<Empty title="There are no users">The entries of the users file are not listed here.</Empty>}
      />
    </>
  );
}
