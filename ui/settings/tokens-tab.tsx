import { useSignal } from '@preact/signals';
import { expandPresets, namesAllowed, namesConsole } from '../../src/config/access/api-token.ts';
import type { ApiToken } from '../../src/config/model.ts';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { manages } from '../api/session.ts';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { CheckField, type Option, SelectField, TextField } from '../components/fields.tsx';
import { Secret } from '../components/secret.tsx';
import { Empty } from '../components/states.tsx';
import type { Column } from '../components/table.tsx';
import { dateTime } from '../format.ts';
import { RoleField, role_labels, useProjectChoice } from '../projects/fields.tsx';
import { addProjectToken, addToken, revokeToken, tokens_url } from './access-actions.ts';
import { AnonymousNotice } from './anonymous-notice.tsx';
import { ListCard } from './list-card.tsx';
import { mayGrant, useRights } from './rights-field.tsx';
import { rightsText } from './rights-text.ts';

type Token = Omit<ApiToken, 'secret_hash'>;

const lifetimes: readonly Option[] = [
  ['1', 'In 1 day'],
  ['30', 'In 30 days'],
  ['90', 'In 90 days'],
  ['365', 'In 1 year'],
  ['', 'Never'],
];

/** Returns the rights that give a token access to consoles, because for a token `*` does not include them. */
function consoleRights(rights: readonly string[]): readonly string[] {
  const unnamed = expandPresets(rights).filter((right) => !namesConsole([right]));
  return namesAllowed(unnamed, 'instance', 'console').map(
    (name) => `instance:console${name === '*' ? '' : `:${name}`}`,
  );
}

interface Props {
  /** Limits the tab to the tokens of this project. */
  readonly project?: string | undefined;
}

function AddTokenDialog(props: Props) {
  const choice = useProjectChoice('admin');
  const project = props.project ?? choice.project;
  const role = useSignal('operator');
  const name = useSignal('');
  const days = useSignal('90');
  const consoles = useSignal(false);
  const { rights, field } = useRights();
  const extra = consoleRights(rights);
  const lifetime = Number(days.value) || null;
  return (
    <ActionDialog
      action={
        project
          ? addProjectToken(name.value.trim(), project, role.value, lifetime)
          : addToken(name.value.trim(), consoles.value ? [...rights, ...extra] : rights, lifetime)
      }
      incomplete={!name.value.trim() || (!project && rights.length === 0)}
      result={({ token }: { token: string }) => <Secret label="Token" text={token} />}
    >
      <TextField label="Name" value={name} param={['name', name_taken]} required />
      <SelectField label="Expires" value={days} options={lifetimes} />
      {!props.project && choice.field}
      {project ? <RoleField value={role} with_admin={manages(project)} /> : field}
      {!project && extra.length > 0 && <CheckField label="Also allow opening consoles" value={consoles} />}
    </ActionDialog>
  );
}

function expiry({ expires }: Token) {
  if (expires === null) return 'Never';
  return expires * 1000 < Date.now() ? <Badge tone="warn">Expired</Badge> : dateTime(expires);
}

const columns: readonly Column<Token>[] = [
  {
    title: 'Rights',
    cell: ({ rights, project, role }) => (role ? `${role_labels[role]} in ${project}` : rightsText(rights)),
    wide: true,
  },
  { title: 'Expires', cell: expiry, sort: ({ expires }) => expires ?? Number.MAX_VALUE },
];

const rowActions = ({ name, rights }: Token) =>
  mayGrant(rights) && (
    <Button small label={`Revoke ${name}`} onClick={() => confirmAction(revokeToken(name))}>
      Revoke
    </Button>
  );

export function TokensTab({ project }: Props) {
  return (
    <>
      {!project && <AnonymousNotice />}
      <ListCard
        title="API tokens"
        url={tokens_url}
        includes={(token) => !project || token.project === project}
        columns={columns}
        rowActions={rowActions}
        add={{ label: 'Create a token', dialog: <AddTokenDialog project={project} /> }}
        empty={
          <Empty title={manages(project) ? 'There are no API tokens' : 'You have no API tokens'}>
            A token gives a program such as Terraform, Ansible or Prometheus access to the cluster.
          </Empty>
        }
      />
    </>
  );
}
