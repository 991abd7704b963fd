/** Shows and changes the cloud-init settings of an instance. */
import { useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import {
  cloud_init_params,
  user_data_params,
  usesCloudInit,
} from '../../../src/config/instances/os-parameters.ts';
import { ActionDialog } from '../../actions/action-dialog.tsx';
import { Button } from '../../components/button.tsx';
import { openDialog } from '../../components/dialog.tsx';
import { SelectField } from '../../components/fields.tsx';
import { Card, Facts } from '../../components/page.tsx';
import { Notice } from '../../components/states.tsx';
import { parseWords, sshKeysOf } from '../form-values.ts';
import type { Instance } from '../instance.ts';
import { cloudInitAction, userDataOf } from './cloud-init.ts';
import {
  DnsField,
  KeysField,
  keysProblem,
  newCloudInitForm,
  SecretFields,
  secretsProblem,
} from './cloud-init-fields.tsx';

type Props = { readonly instance: Instance };

const { ssh_keys, dns } = cloud_init_params;
const choices = [
  ['keep', 'Keep both'],
  ['replace', 'Replace both'],
  ['remove', 'Remove both'],
] as const;

const hasUserData = ({ osparams, osparams_private }: Instance): boolean =>
  user_data_params.some((name) => name in osparams || name in osparams_private);

function CloudInitDialog({ instance }: Props) {
  const { name, osparams } = instance;
  const form = useMemo(() => newCloudInitForm(osparams[ssh_keys], osparams[dns]), []);
  const choice = useSignal(hasUserData(instance) ? 'keep' : 'replace');
  const replaces = choice.value === 'replace';
  const typed = (replaces && userDataOf(form.user_data.value, form.password.value)) || null;
  const keys = form.ssh_keys.value;
  const action = cloudInitAction(name, osparams, {
    ssh_keys: keys === form.stored_keys ? keys : sshKeysOf(keys).join('\n'),
    dns: parseWords(form.dns.value).join(),
    user_data: choice.value === 'remove' ? '' : typed,
  });
  const lacks_secrets = replaces && (secretsProblem(form) !== null || (hasUserData(instance) && !typed));
  return (
    <ActionDialog action={action} incomplete={keysProblem(form) !== null || lacks_secrets}>
      {!usesCloudInit(osparams) && (
        <Notice tone="warn">
          This turns cloud-init on. The guest may treat its next start as a first boot, and replace its SSH
          host keys.
        </Notice>
      )}
      <KeysField form={form} />
      <DnsField form={form} />
      {hasUserData(instance) && (
        <SelectField label="Stored user data and password" value={choice} options={choices} />
      )}
      {replaces && <SecretFields form={form} />}
    </ActionDialog>
  );
}

export function CloudInitCard({ instance, editable }: Props & { readonly editable: boolean }) {
  const { osparams } = instance;
  const edit = (
    <Button small label="Edit cloud-init" onClick={() => openDialog(<CloudInitDialog instance={instance} />)}>
      Edit
    </Button>
  );
  return (
    <Card title="cloud-init" actions={editable && edit}>
      {usesCloudInit(osparams) ? (
        <Facts
          items={[
            ['SSH keys', sshKeysOf(osparams[ssh_keys] ?? '').length || 'None'],
            ['User data', hasUserData(instance) ? 'Stored' : 'None'],
            ['DNS servers', osparams[dns] || 'None'],
          ]}
        />
      ) : (
        <p class="muted">The instance does not use cloud-init.</p>
      )}
    </Card>
  );
}
