import { useSignal } from '@preact/signals';
import type { Action } from '../actions/action.ts';
import { ActionChoice } from '../actions/action-choice.tsx';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { control_names } from '../actions/control-names.ts';
import { name_taken } from '../actions/refusal.ts';
import { may, operates } from '../api/session.ts';
import { CheckField, SelectField, TextField } from '../components/fields.tsx';
import { type RestoreOptions, restoreBackupAction } from '../instances/backup-actions.ts';
import { templateOptions, useChoices } from '../instances/choices.ts';
import { parsePairs } from '../instances/form-values.ts';
import { PoolField, usePoolNames } from '../storage/pool-field.tsx';
import { type Backup, byRole } from './data.ts';

/** @param actionWith returns null while the form is incomplete */
function useOptions(project: string | null, actionWith: (options: RestoreOptions) => Action | null) {
  const [template, no_nics, default_storage, trust] = [
    useSignal(''),
    useSignal(false),
    useSignal(false),
    useSignal(false),
  ];
  const templates = templateOptions(useChoices(project).data);
  const pool = useSignal('');
  const pools = usePoolNames(project);
  const options: RestoreOptions = {
    ...(pool.value && { pool: pool.value }),
    ...(template.value && { disk_template: template.value }),
    ...(no_nics.value && { no_nics: true }),
    ...(default_storage.value && { default_storage: true }),
    ...(trust.value && { trust_settings: true }),
  };
  const actionFor = (key: 'pool' | 'disk_template') => (value: string) =>
    value ? actionWith({ ...options, [key]: value }) : null;
  const fields = (
    <details open={Object.keys(options).length > 0 || undefined}>
      <summary>More options</summary>
      <div class="stack">
        <ActionChoice
          actionFor={actionFor('disk_template')}
          label="Storage"
          value={template}
          options={[['', 'As in the backup'], ...templates]}
        />
        <PoolField value={pool} names={pools} unset="As in the backup" actionFor={actionFor('pool')} />
        <CheckField
          label={control_names['--no-nics']}
          value={no_nics}
          hint="For a copy of a guest with a static address, or if its network is gone."
        />
        {may('cluster', 'modify') && (
          <>
            <CheckField
              label="Use this cluster's default pools (--default-storage)"
              value={default_storage}
            />
            <CheckField
              label="Trust settings that reach the host (--trust-settings)"
              value={trust}
              hint="Anyone who can write to the target could take over a host this way. Try without it first: the error lists the settings to check."
            />
          </>
        )}
      </div>
    </details>
  );
  return { options, fields };
}

export function RestoreDialog({ backup }: { readonly backup: Backup }) {
  const { instance, removed, other_instance } = backup;
  const may_copy = operates(backup.project);
  const place = useSignal(may_copy ? 'new' : 'same');
  const name = useSignal(removed && !other_instance ? instance : '');
  const new_name = place.value === 'new' ? name.value.trim().toLowerCase() : null;
  const places = [
    ...(may_copy ? [['new', control_names['--as']] as const] : []),
    ['same', `The disks of ${instance}`] as const,
  ];
  const if_taken = useSignal('stop');
  const is_recreation = new_name === instance && removed;
  const addresses: RestoreOptions =
    is_recreation && if_taken.value === 'replace' ? { new_addresses: true } : {};
  function actionWith(options: RestoreOptions): Action {
    const action = restoreBackupAction(backup, new_name, { ...options, ...addresses });
    return may('cluster', 'modify') ? action : byRole(action, backup);
  }
  const { options, fields } = useOptions(backup.project ?? null, (each) =>
    new_name ? actionWith(each) : null,
  );
  const map_text = useSignal('');
  const disk_map = parsePairs(map_text.value);
  const in_place = disk_map && Object.keys(disk_map).length > 0 ? { disk_map } : {};
  return (
    <ActionDialog
      action={actionWith(new_name === null ? in_place : options)}
      incomplete={new_name === null ? disk_map === null : new_name === ''}
    >
      <SelectField label="Restore to" value={place} options={places} />
      {new_name === null && (
        <details>
          <summary>More options</summary>
          <TextField
            label={control_names['--disk-map']}
            value={map_text}
            param="disk_map"
            placeholder="0=1, 1=none"
            error={disk_map === null && 'Enter pairs such as 0=1 or 1=none.'}
            hint="Optional. Each pair has a disk of the backup, and the disk of the instance that it overwrites, or none."
          />
        </details>
      )}
      {new_name !== null && (
        <>
          <TextField
            label="Name of the new instance"
            value={name}
            param={['new_name', 'instance_name', name_taken]}
            hint={
              removed &&
              !other_instance &&
              'Under its old name, the instance gets its MAC and IP addresses back.'
            }
          />
          {is_recreation && (
            <SelectField
              label="If its IP address is taken"
              value={if_taken}
              options={[
                ['stop', 'Do not restore'],
                ['replace', control_names['--new-addresses']],
              ]}
              param={{
                reason: 'address-unavailable',
                text: 'Another instance has its address now. Choose “Use a free address”, or change the address of the other instance.',
              }}
              hint={
                if_taken.value === 'replace' && 'If the address is set inside the guest, change it there too.'
              }
            />
          )}
          {fields}
        </>
      )}
    </ActionDialog>
  );
}
