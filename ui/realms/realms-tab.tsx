import { useSignal } from '@preact/signals';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { TextField } from '../components/fields.tsx';
import { Empty } from '../components/states.tsx';
import type { Column } from '../components/table.tsx';
import { AnonymousNotice } from '../settings/anonymous-notice.tsx';
import { ListCard } from '../settings/list-card.tsx';
import { useRights } from '../settings/rights-field.tsx';
import { rightsText } from '../settings/rights-text.ts';
import { realms_url, removeRealm, setGroupRights } from './actions.ts';
import { RealmDialog, type RealmRow, realm_types } from './realm-dialog.tsx';

function GrantDialog({
  realm,
  grant,
}: {
  readonly realm: RealmRow;
  readonly grant?: RealmRow['grants'][number];
}) {
  const group = useSignal(grant?.group ?? '');
  const { rights, field, complete } = useRights(grant?.rights, grant !== undefined);
  const action = setGroupRights(realm.name, group.value.trim(), grant?.rights ?? [], rights);
  const hint = realm.settings.type === 'ldap' ? 'The DN of the group.' : 'A value of the groups claim.';
  return (
    <ActionDialog
      action={action}
      incomplete={!complete || !group.value.trim() || action.commands.length === 0}
    >
      {!grant && <TextField label="Group" value={group} hint={hint} param="group" required />}
      {field}
    </ActionDialog>
  );
}

const grantLines = (realm: RealmRow) =>
  realm.grants.map((grant) => (
    <div key={grant.group} class="row">
      <span class="breakable">
        {grant.group}: {rightsText(grant.rights)}
      </span>
      <Button
        small
        kind="quiet"
        label={`Change the rights of ${grant.group}`}
        onClick={() => openDialog(<GrantDialog realm={realm} grant={grant} />)}
      >
        Change
      </Button>
    </div>
  ));

const columns: readonly Column<RealmRow>[] = [
  { title: 'Type', cell: ({ settings }) => realm_types[settings.type], wide: true },
  {
    title: 'Provider',
    cell: ({ settings }) => (settings.type === 'oidc' ? settings.issuer : settings.url),
    wide: true,
  },
  { title: 'Groups', cell: grantLines },
];

const rowActions = (realm: RealmRow) => (
  <>
    <Button
      small
      label={`Add a group to ${realm.name}`}
      onClick={() => openDialog(<GrantDialog realm={realm} />)}
    >
      Add a group
    </Button>
    <Button small label={`Edit ${realm.name}`} onClick={() => openDialog(<RealmDialog realm={realm} />)}>
      Edit
    </Button>
    <Button small label={`Remove ${realm.name}`} onClick={() => confirmAction(removeRealm(realm.name))}>
      Remove
    </Button>
  </>
);

export function RealmsTab() {
  return (
    <>
      <AnonymousNotice />
      <ListCard
        title="Realms"
        url={realms_url}
        columns={columns}
        rowActions={rowActions}
        add={{ label: 'Add a realm', dialog: <RealmDialog /> }}
        empty={
          <Empty title="There are no realms">
            A realm lets people log in through an OpenID provider or an LDAP directory.
          </Empty>
        }
      />
    </>
  );
}
