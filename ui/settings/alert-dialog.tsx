import { type Signal, signal, useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import type { WebhookFormat } from '../../src/config/alerts/alert-schemas.ts';
import type { TargetRow } from '../../src/node/services/alerts/alert-types.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { CheckField, PasswordField, SelectField, TextArea, TextField } from '../components/fields.tsx';
import { addTarget, changeTarget, default_ports, type TargetForm, targetForm } from './alert-actions.ts';

type Fields = Readonly<Record<keyof TargetForm, Signal<string>>>;

export const type_labels: Readonly<Record<WebhookFormat | 'mail', string>> = {
  json: 'Webhook (Slack, Mattermost, JSON)',
  teams: 'Microsoft Teams',
  ntfy: 'ntfy',
  alertmanager: 'Alertmanager',
  mail: 'Mail',
};
export const severity_labels = { warning: 'All alerts', critical: 'Only critical alerts' };
const tls_labels = { starttls: 'STARTTLS', implicit: 'TLS', none: 'None' };
const url_examples: Readonly<Record<string, string>> = {
  ntfy: 'https://ntfy.example.org/TOPIC',
  alertmanager: 'http://alertmanager.example.org:9093',
};

function WebhookServer({ type, url, headers }: Fields) {
  return (
    <>
      <TextField
        label="URL"
        value={url}
        param="url"
        placeholder={url_examples[type.value] ?? 'https://'}
        hint="It is stored encrypted, and only its host is shown later."
        required
      />
      <TextArea
        label="HTTP headers (optional)"
        value={headers}
        param="headers"
        rows={2}
        placeholder="Authorization: Bearer …"
        hint="Enter one header on each line."
      />
    </>
  );
}

function MailServer({ host, port, tls, user, password }: Fields) {
  return (
    <>
      <TextField label="SMTP server" value={host} param="host" required />
      <SelectField label="Encryption" value={tls} options={Object.entries(tls_labels)} />
      <TextField
        label="Port"
        type="number"
        value={port}
        param="port"
        placeholder={default_ports[tls.value]!}
        error={!/^\d*$/.test(port.value.trim()) && 'Enter a number.'}
      />
      {tls.value !== 'none' && <TextField label="User name (optional)" value={user} />}
      {tls.value !== 'none' && user.value !== '' && (
        <PasswordField label="Password" value={password} param="password" />
      )}
    </>
  );
}

function useTargetForm(target?: TargetRow): readonly [Fields, TargetForm] {
  const entries = useMemo(
    () => Object.entries(targetForm(target)).map(([key, text]) => [key, signal(text)] as const),
    [],
  );
  const values = entries.map(([key, { value }]) => [key, key === 'password' ? value : value.trim()]);
  return [Object.fromEntries(entries) as Fields, Object.fromEntries(values)];
}

/** Adds a target, or edits the given one. */
export function TargetDialog({ target }: { readonly target?: TargetRow }) {
  const [fields, form] = useTargetForm(target);
  const new_server = useSignal(!target);
  const is_mail = form.type === 'mail';
  const Server = is_mail ? MailServer : WebhookServer;
  const types = Object.entries(type_labels).filter(([type]) => !target || (type === 'mail') === is_mail);
  const needed = is_mail ? [form.host, form.from, form.to] : new_server.value ? [form.url] : [];
  return (
    <ActionDialog
      action={target ? changeTarget(form, new_server.value) : addTarget(form)}
      incomplete={[form.name, ...needed].includes('')}
    >
      {!target && <TextField label="Name" value={fields.name} param={['name', name_taken]} required />}
      {types.length > 1 && <SelectField label="Type" value={fields.type} options={types} />}
      <SelectField label="Send" value={fields.min_severity} options={Object.entries(severity_labels)} />
      {is_mail && <TextField label="Sender" value={fields.from} param="from" required />}
      {is_mail && (
        <TextField
          label="Recipients"
          value={fields.to}
          param="to"
          hint="Separate the addresses with commas."
          required
        />
      )}
      {target && (
        <CheckField
          label="Change the server or the credentials"
          value={new_server}
          hint="This discards the stored credentials and CA certificate, so enter them again."
        />
      )}
      {new_server.value && <Server {...fields} />}
      {new_server.value && (
        <TextArea
          label="CA certificate (optional)"
          value={fields.ca}
          param="ca"
          rows={2}
          hint="If the server uses a private CA, paste its certificate in PEM format."
        />
      )}
    </ActionDialog>
  );
}
