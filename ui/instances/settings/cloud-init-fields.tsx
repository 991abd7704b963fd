/** The fields for cloud-init, which a new instance and an existing one have in common. */
import { signal } from '@preact/signals';
import { PasswordField, TextArea, TextField } from '../../components/fields.tsx';
import { sentence } from '../../format.ts';
import { sshKeysProblem } from '../form-values.ts';
import { hiddenValueProblem, passwordProblem, userDataProblem } from './cloud-init.ts';

export const newCloudInitForm = (ssh_keys = '', dns = '') => ({
  stored_keys: ssh_keys,
  ssh_keys: signal(ssh_keys),
  dns: signal(dns),
  password: signal(''),
  user_data: signal(''),
});

type Form = ReturnType<typeof newCloudInitForm>;
type Props = { readonly form: Form };

export const keysProblem = ({ ssh_keys: { value }, stored_keys }: Form): string | null =>
  value === stored_keys ? null : (hiddenValueProblem(value) ?? sshKeysProblem(value));

export const secretsProblem = ({ user_data, password }: Form): string | null =>
  userDataProblem(user_data.value) ?? passwordProblem(user_data.value, password.value);

export const KeysField = ({ form }: Props) => (
  <TextArea
    label="SSH public keys"
    value={form.ssh_keys}
    rows={2}
    placeholder="ssh-ed25519 AAAA…"
    param="cloud-init-ssh-keys"
    hint="Enter one key on each line. cloud-init installs them for the default user of the image."
    error={keysProblem(form)}
  />
);

export const DnsField = ({ form }: Props) => (
  <TextField
    label="DNS servers"
    value={form.dns}
    param="cloud-init-dns"
    hint="Optional. Separate addresses with spaces."
  />
);

const yaml_check = signal<typeof import('../../../src/text/yaml-problem.ts') | null>(null);

/**
 * Returns a warning about invalid YAML, or null. As in the CLI, it is not an error, because cloud-init
 * accepts some YAML that this parser refuses.
 */
function yamlWarning(text: string): string | null {
  if (!/^\s*#cloud-config\s/.test(text)) return null;
  if (yaml_check.value === null)
    import('../../../src/text/yaml-problem.ts').then(
      (module) => (yaml_check.value = module),
      () => undefined,
    );
  const problem = yaml_check.value?.yamlProblem(text, true);
  return problem ? sentence(problem) : null;
}

export const SecretFields = ({ form: { password, user_data } }: Props) => (
  <>
    <PasswordField
      label="Password"
      value={password}
      error={passwordProblem(user_data.value, password.value)}
      hint="Optional. The default user logs in with it at the console. It becomes part of the user data."
    />
    <TextArea
      label="User data"
      value={user_data}
      rows={5}
      placeholder="#cloud-config"
      param="cloud-init-user-data"
      hint="Optional. It is stored encrypted, and is not shown again."
      error={userDataProblem(user_data.value) ?? yamlWarning(user_data.value)}
    />
  </>
);
