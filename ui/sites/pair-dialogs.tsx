/** The two halves of a pairing: one cluster creates a token, and the other joins with it. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import type { Result } from '../api/calls.ts';
import { useTargets } from '../backups/data.ts';
import { SelectField, TextArea, TextField } from '../components/fields.tsx';
import { Secret } from '../components/secret.tsx';
import { parseWords } from '../instances/form-values.ts';
import { addSite, joinSite, type Pairing } from './pair-actions.ts';

interface Props {
  /** The name of an existing site, which gets a new key. */
  readonly again?: string;
}

function usePairing(
  again: string | undefined,
  example: string,
): { pairing: Pairing; fields: ComponentChildren } {
  const [name, target, advertise] = [useSignal(again ?? ''), useSignal(''), useSignal('')];
  const targets = useTargets().data ?? [];
  const fields = (
    <>
      {!again && (
        <TextField
          label="Name of the other site"
          value={name}
          placeholder={example}
          param={['name', 'site_name', name_taken]}
          required
        />
      )}
      <details>
        <summary>Advanced</summary>
        <div class="stack">
          {!again && (
            <SelectField
              label="Target for its recovery points"
              value={target}
              options={[['', 'A new directory on this node'], ...targets.map((each) => each.name)]}
              hint="The target then stores nothing else."
            />
          )}
          <TextField
            label="Addresses of this cluster"
            value={advertise}
            param="advertise"
            placeholder="203.0.113.7:1823"
            hint="Enter them only if the other site cannot reach the nodes' own addresses, as behind NAT."
          />
        </div>
      </details>
    </>
  );
  return {
    fields,
    pairing: {
      name: name.value.trim(),
      new_key: again !== undefined,
      target: target.value,
      advertise: parseWords(advertise.value),
    },
  };
}

const showToken = ({ token, site }: Result<'site.add'>) => (
  <>
    <p>
      On the other cluster, open <strong>Sites</strong>, choose{' '}
      <strong>{site.cluster_uuid ? 'Enter a new token' : 'Join a site'}</strong>, and paste this token. It
      works once, within an hour.
    </p>
    <Secret label="Token" text={token} />
  </>
);

export function AddSiteDialog({ again }: Props) {
  const { pairing, fields } = usePairing(again, 'dr');
  return (
    <ActionDialog action={addSite(pairing)} incomplete={!pairing.name} result={showToken}>
      {fields}
    </ActionDialog>
  );
}

export function JoinSiteDialog({ again }: Props) {
  const { pairing, fields } = usePairing(again, 'prod');
  const text = useSignal('');
  // The whole output of `skein site add` may be pasted.
  const token = /skein-site-1:[\w-]+/.exec(text.value)?.[0] ?? '';
  return (
    <ActionDialog action={joinSite(pairing, token)} incomplete={!pairing.name || !token}>
      <TextArea
        label="Token"
        value={text}
        error={text.value !== '' && !token && 'A token begins with skein-site-1:.'}
        hint="To get one, choose “Add a site” on the other cluster."
      />
      {fields}
    </ActionDialog>
  );
}
