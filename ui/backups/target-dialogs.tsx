import { useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { ActionDialog, confirmAction } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { get, path, query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { closeDialog, Dialog } from '../components/dialog.tsx';
import { CheckField, PasswordField, SelectField, TextField } from '../components/fields.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { plural } from '../format.ts';
import { useEncodingFields } from './encoding-fields.tsx';
import { addTarget, modifyTarget, type S3Access, type Target, takeOverTarget } from './target-actions.ts';

export const target_kinds: Readonly<Record<string, string>> = {
  shared: 'Shared directory',
  local: 'Directory on one node',
  s3: 'S3 bucket',
};

const location_hints: Readonly<Record<string, string>> = {
  shared: 'Every node must have the share mounted. The directory is created if it is missing.',
  local: 'Give it a disk of its own. The backups are lost if that disk is.',
  s3: 'For example https://s3.example.org/bucket/prefix. The bucket must exist.',
};

/** The cluster never shows a secret key again, so the user must confirm that it is kept elsewhere. */
function useS3Fields(old?: Target) {
  const [region, key] = [useSignal(old?.region ?? 'us-east-1'), useSignal(old?.access_key ?? '')];
  const [secret, saved] = [useSignal(''), useSignal(false)];
  const access: S3Access = {
    region: region.value.trim(),
    access_key: key.value.trim(),
    s3_key_secret: secret.value.trim(),
  };
  const unchanged = access.access_key === old?.access_key && !access.s3_key_secret;
  const fields = (
    <>
      <TextField label="Region" value={region} param="region" required />
      <TextField
        label="Access key"
        value={key}
        param={[
          'access_key',
          {
            reason: 'credentials-refused',
            fields: { code: 'InvalidAccessKeyId' },
            text: 'The server does not know this key.',
          },
        ]}
        required
      />
      <PasswordField
        label="Secret key"
        value={secret}
        param={[
          's3_key_secret',
          {
            reason: 'credentials-refused',
            fields: { code: 'SignatureDoesNotMatch' },
            text: 'The server refused this secret key.',
          },
        ]}
        hint={unchanged && 'Leave it empty to keep the stored key.'}
      />
      {!unchanged && (
        <CheckField
          label="I can get this key, or a new one, without this cluster"
          value={saved}
          hint="Skein never shows it again. If the cluster is lost, you need a key to reach the backups."
        />
      )}
    </>
  );
  return { access, fields, complete: unchanged || (access.s3_key_secret !== '' && saved.value) };
}

export function AddTargetDialog() {
  const [name, kind, location, node] = [useSignal(''), useSignal('shared'), useSignal(''), useSignal('')];
  const nodes = useResource('backup nodes', () => query<{ name: string }>('node', ['name'])).data ?? [];
  const s3 = useS3Fields();
  const encoding = useEncodingFields();
  const form = {
    name: name.value.trim(),
    kind: kind.value,
    location: location.value.trim(),
    node: node.value,
    ...s3.access,
  };
  const [is_local, is_s3] = [form.kind === 'local', form.kind === 's3'];
  return (
    <ActionDialog
      action={addTarget(form, encoding.changes)}
      incomplete={
        !encoding.complete ||
        !form.name ||
        !form.location ||
        (is_local && !form.node) ||
        (is_s3 && !s3.complete)
      }
    >
      <TextField label="Name" value={name} param={['target', 'target_name', name_taken]} required />
      <SelectField label="Kind" value={kind} options={Object.entries(target_kinds)} />
      {is_local && (
        <SelectField
          label="Node"
          value={node}
          options={[['', 'Choose a node'], ...nodes.map((each) => each.name)]}
        />
      )}
      <TextField
        label={is_s3 ? 'URL' : 'Directory'}
        value={location}
        param={['location', 'S3_URL']}
        hint={location_hints[form.kind]}
        required
      />
      {is_s3 && s3.fields}
      {encoding.fields}
      <Notice>Note this location outside the cluster. A new cluster needs it to restore the backups.</Notice>
    </ActionDialog>
  );
}

export function EditTargetDialog({ target }: { readonly target: Target }) {
  const timeout = useSignal(String(target.timeout));
  const s3 = useS3Fields(target);
  const encoding = useEncodingFields(target);
  const error = !/^\d+$/.test(timeout.value.trim()) && 'Enter a whole number.';
  return (
    <ActionDialog
      action={modifyTarget(target, Number(timeout.value), s3.access, encoding.changes)}
      incomplete={!encoding.complete || Boolean(error) || (target.kind === 's3' && !s3.complete)}
    >
      {target.kind === 's3' && s3.fields}
      <TextField
        label="Timeout (seconds)"
        type="number"
        value={timeout}
        param="timeout"
        error={error}
        hint="A transfer fails when it makes no progress for this long."
      />
      {encoding.fields}
    </ActionDialog>
  );
}

interface Check {
  readonly error: string | null;
  readonly other_owner: boolean;
  readonly backups: number;
  readonly damaged: number;
}

function CheckResult({ error, other_owner, backups, damaged }: Check) {
  if (error !== null) return <Notice tone="bad">The target cannot be read: {error}</Notice>;
  return (
    <>
      <Notice tone="ok">This node can read the target. It has {plural(backups, 'backup')}.</Notice>
      {damaged > 0 && <Notice tone="warn">It has {plural(damaged, 'damaged backup')}.</Notice>}
      {other_owner && (
        <Notice tone="warn">
          Another cluster owns it. You can restore from it, but must take it over to make backups.
        </Notice>
      )}
    </>
  );
}

export function CheckTargetDialog({ name }: { readonly name: string }) {
  // Use a new cache key, so that the result of an earlier check is not shown.
  const key = useMemo(() => crypto.randomUUID(), []);
  const check = useResource(key, () => get<Check>(path`/skein/v1/backup-targets/${name}/check`));
  const footer = (
    <>
      {check.data?.other_owner && may('cluster', 'modify') && (
        <Button onClick={() => confirmAction(takeOverTarget(name))}>Take over</Button>
      )}
      <Button onClick={closeDialog}>Close</Button>
    </>
  );
  return (
    <Dialog title={`Check the target ${name}`} footer={footer}>
      <Loaded resource={check}>{(result) => <CheckResult {...result} />}</Loaded>
    </Dialog>
  );
}
