import { signal, useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { preset_names, realm_presets } from '../../src/config/access/realm-presets.ts';
import type { Realm } from '../../src/config/access/realm-schemas.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken, reworded } from '../actions/refusal.ts';
import { PasswordField, SelectField, TextArea, TextField } from '../components/fields.tsx';
import { addRealm, changeRealm, type RealmChanges } from './actions.ts';

export type RealmRow = Omit<Realm, 'secret' | 'revision'>;

export const realm_types = { oidc: 'OpenID Connect', ldap: 'LDAP' };

const setting_fields = [
  { type: 'oidc', key: 'issuer', label: 'Issuer', required: true, placeholder: 'https://id.example.org' },
  { type: 'oidc', key: 'client_id', label: 'Client ID', required: true },
  { type: 'oidc', key: 'scopes', label: 'Scopes', rare: true },
  { type: 'oidc', key: 'prompt', label: 'Prompt', rare: true },
  { type: 'oidc', key: 'name_claim', label: 'Name claim', rare: true },
  { type: 'oidc', key: 'groups_claim', label: 'Groups claim', rare: true },
  { type: 'oidc', key: 'client_auth', label: 'Client authentication', rare: true },
  { type: 'oidc', key: 'auth_params', label: 'Login parameters', rare: true },
  { type: 'ldap', key: 'url', label: 'URL', required: true, placeholder: 'ldaps://ldap.example.org' },
  { type: 'ldap', key: 'base_dn', label: 'Base DN', required: true, placeholder: 'dc=example,dc=org' },
  { type: 'ldap', key: 'bind_dn', label: 'Bind DN', placeholder: 'Anonymous' },
  { type: 'ldap', key: 'user_filter', label: 'User filter', rare: true },
  { type: 'ldap', key: 'group_filter', label: 'Group filter', rare: true },
  { type: 'ldap', key: 'group_base_dn', label: 'Group search base', rare: true },
  { type: 'ldap', key: 'name_attribute', label: 'Login attribute', rare: true },
  { type: 'ldap', key: 'groups_attribute', label: 'Membership attribute', rare: true },
];

function useSettings(type: string, stored: Readonly<Record<string, string>> | undefined) {
  const all = useMemo(
    () => setting_fields.map((field) => ({ ...field, text: signal(stored?.[field.key] ?? '') })),
    [],
  );
  // The issuer of a realm cannot be changed.
  const shown = all.filter((field) => field.type === type && !(stored && field.key === 'issuer'));
  const values = shown.map(({ key, text }) => [key, text.value.trim()] as const);
  const fields = (are_rare: boolean) =>
    shown
      .filter(({ rare = false }) => rare === are_rare)
      .map(({ key, label, text, required = false, placeholder = required ? '' : 'Default' }) => (
        <TextField key={key} {...{ label, required, placeholder }} value={text} param={`settings.${key}`} />
      ));
  return {
    fields,
    settings: Object.fromEntries(values.filter(([key, value]) => value !== (stored?.[key] ?? ''))),
  };
}

const needs_password = reworded('secret', 'Enter the password of the bind DN.');

/** The dialog that edits a realm, or adds one if `realm` is undefined. */
export function RealmDialog({ realm }: { readonly realm?: RealmRow }) {
  const [name, type] = [useSignal(realm?.name ?? ''), useSignal<string>(realm?.settings.type ?? 'oidc')];
  const [secret, ca, valid] = [
    useSignal(''),
    useSignal(realm?.ca ?? ''),
    useSignal(String(realm?.valid_s ?? '')),
  ];
  const { settings, fields } = useSettings(type.value, realm?.settings);
  const preset = useSignal('');
  const presets: readonly string[] = preset_names.filter((each) => realm_presets[each].type === type.value);
  const changes: RealmChanges = {
    ...(presets.includes(preset.value) && { preset: preset.value }),
    settings,
    ...(secret.value && { secret: secret.value }),
    ...(ca.value !== (realm?.ca ?? '') && { ca: ca.value }),
    ...(valid.value && Number(valid.value) !== realm?.valid_s && { valid_s: Number(valid.value) }),
  };
  const is_unchanged = Object.keys({ ...changes, ...settings }).length === 1;
  const is_oidc = type.value === 'oidc';
  return (
    <ActionDialog
      action={(realm ? changeRealm : addRealm)(name.value.trim(), changes)}
      incomplete={!name.value.trim() || is_unchanged}
    >
      {!realm && (
        <div class="field-row">
          <TextField label="Name" value={name} param={['name', 'realm_name', name_taken]} required />
          <SelectField label="Type" value={type} options={Object.entries(realm_types)} />
        </div>
      )}
      {!realm && (
        <SelectField
          label="Preset"
          value={preset}
          options={[['', 'None'], ...presets.map((each): [string, string] => [each, each])]}
        />
      )}
      {is_oidc && (
        <p class="hint">
          Register the redirect URI <code>{location.origin}/ui/sign-on</code> at the provider.
        </p>
      )}
      {fields(false)}
      <PasswordField
        label={is_oidc ? 'Client secret' : 'Bind password'}
        value={secret}
        param={needs_password}
        hint={realm && 'Leave it empty to keep the stored one.'}
      />
      <details>
        <summary>More options</summary>
        <div class="stack">
          {fields(true)}
          <TextField
            label="Validity in seconds"
            type="number"
            value={valid}
            placeholder="Default"
            param="valid_s"
            hint="How long rights last without a new confirmation by the provider."
          />
          <TextArea label="CA certificates" value={ca} param="ca" placeholder="The CAs of the hosts" />
        </div>
      </details>
    </ActionDialog>
  );
}
