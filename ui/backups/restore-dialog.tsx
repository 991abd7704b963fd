import { useSignal } from '@preact/signals';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { control_names } from '../actions/control-names.ts';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { may, operates } from '../api/session.ts';
import { CheckField, SelectField, TextField } from '../components/fields.tsx';
import { type RestoreOptions, restoreBackupAction } from '../instances/backup-actions.ts';
import { type Instance, isStopped, runsElsewhere } from '../instances/instance.ts';
import { PoolField, usePoolNames } from '../storage/pool-field.tsx';
import { type Backup, byRole } from './data.ts';

function useOptions(project: string | null) {
  const [template, no_nics, default_storage, trust] = [
    useSignal(''),
    useSignal(false),
    useSignal(false),
    useSignal(false),
  ];
  const load = () => query<{ enabled_disk_templates: string[] }>('cluster', ['enabled_disk_templates']);
  const enabled =
    useResource('restore templates', async () => (may('cluster', 'read') ? load() : [])).data?.[0]
      ?.enabled_disk_templates ?? [];
  const pool = useSignal('');
  const pools = usePoolNames(project, template.value);
  const options: RestoreOptions = {
    ...(pool.value && { pool: pool.value }),
    ...(template.value && { disk_template: template.value }),
    ...(no_nics.value && { no_nics: true }),
    ...(default_storage.value && { default_storage: true }),
    ...(trust.value && { trust_settings: true }),
  };
  const fields = (
    <details open={Object.keys(options).length > 0 || undefined}>
      <summary>More options</summary>
      <div class="stack">
        <SelectField
          label="Storage"
          value={template}
          options={[['', 'As in the backup'], ...enabled.filter((each) => each !== 'diskless')]}
        />
        <PoolField value={pool} names={pools} unset="As in the backup" />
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
  const load = () => query<Instance>('instance', ['name', 'status', 'site_role'], ['==', 'name', instance]);
  const present = useResource(`restore ${instance}`, load, { on: ['instance'] }).data?.find(
    ({ name }) => name === instance,
  );
  const may_copy = operates(backup.project);
  const place = useSignal(may_copy ? 'new' : 'same');
  const name = useSignal(removed && !other_instance ? instance : '');
  const { options, fields } = useOptions(backup.project ?? null);
  const new_name = place.value === 'new' ? name.value.trim().toLowerCase() : null;
  const places = [
    ...(may_copy ? [['new', 'A new, stopped instance'] as const] : []),
    ...(present && !runsElsewhere(present) ? [['same', `The disks of ${instance}`] as const] : []),
  ];
  const blocked = new_name === null && !(present && isStopped(present));
  const if_taken = useSignal('stop');
  const is_recreation = new_name === instance && !present;
  const addresses: RestoreOptions =
    is_recreation && if_taken.value === 'replace' ? { new_addresses: true } : {};
  const action = {
    ...restoreBackupAction(backup, new_name, new_name === null ? {} : { ...options, ...addresses }),
    obstacle:
      new_name === null &&
      present !== undefined &&
      runsElsewhere(present) &&
      `Another site runs ${instance}. Restore it there.`,
  };
  const taken = new_name === present?.name;
  return (
    <ActionDialog
      action={may('cluster', 'modify') ? action : byRole(action, backup)}
      incomplete={new_name === '' || blocked || taken}
    >
      <SelectField
        label="Restore to"
        value={place}
        options={places}
        error={blocked && present && `Shut ${instance} down first.`}
      />
      {new_name !== null && (
        <>
          <TextField
            label="Name of the new instance"
            value={name}
            param={['new_name', 'instance_name']}
            error={taken && 'An instance with this name exists.'}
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
