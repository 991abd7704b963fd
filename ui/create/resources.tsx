/** The form fields for the size and the placement of a new instance. */
import type { Signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { hasDisks, isReplicated } from '../../src/config/disk-templates.ts';
import type { Action } from '../actions/action.ts';
import { ActionChoice } from '../actions/action-choice.tsx';
import { overQuota } from '../actions/refusal.ts';
import { SizeField } from '../components/fields.tsx';
import { useDevicePoolNames } from '../devices/data.ts';
import { type Choice, networkOptions, templateOptions, useNodeOptions } from '../instances/choices.ts';
import { CountField } from '../instances/number-fields.tsx';
import { AddressField } from '../instances/settings/nic-dialog.tsx';
import { PoolField, usePoolNames } from '../storage/pool-field.tsx';
import { createAction, type NewInstance } from './create-action.ts';
import { no_network, readDraft, type SectionProps } from './create-form.ts';

interface ChoiceProps {
  readonly label: string;
  readonly value: Signal<string>;
  readonly options: readonly Choice[];
  actionFor?(value: string): Action | null;
}

/** Begins with the first option. If the chosen one disappears, the user has to choose again. */
export function ChoiceField({ label, value, options, actionFor = () => null }: ChoiceProps) {
  const offered = options.some(([key]) => key === value.value);
  useLayoutEffect(() => {
    if (!offered && value.value === '') value.value = options[0]?.[0] ?? '';
  });
  const problem =
    options.length > 0 ? 'This is no longer available. Choose another.' : 'None is available at the moment.';
  return (
    <ActionChoice
      label={label}
      value={value}
      options={offered ? options : [...options, value.value]}
      actionFor={actionFor}
      error={!offered && problem}
    />
  );
}

function Placement(props: SectionProps) {
  const { form, choices, project } = props;
  const nodes = useNodeOptions();
  const pools = usePoolNames(project);
  const device_pools = useDevicePoolNames(project);
  const instance = readDraft(props);
  // The other choices are left to the cluster, so that each option is marked only with its own obstacle.
  const actionWith = (changes: Partial<NewInstance>): Action | null =>
    instance && createAction({ ...instance, ...changes });
  const anywhere = { node: '', secondary: '' };
  const is_replicated = isReplicated(form.template.value);
  useLayoutEffect(() => {
    form.secondary.value = '';
  }, [form.node.value]);
  return (
    <>
      <div class="field-row">
        <ChoiceField
          label="Storage"
          value={form.template}
          options={templateOptions(choices)}
          actionFor={(template) =>
            instance?.disk_mib ? actionWith({ ...anywhere, template, pool: '' }) : null
          }
        />
        <PoolField
          value={form.pool}
          names={pools}
          unset="Default"
          actionFor={(pool) => actionWith({ ...anywhere, pool })}
        />
        {(nodes.length > 0 || form.node.value) && (
          <>
            <ChoiceField
              label="Node"
              value={form.node}
              options={[['', 'Chosen automatically'], ...nodes]}
              // Replicated disks need a pair of nodes, which the next field asks about.
              actionFor={(node) => (is_replicated ? null : actionWith({ node }))}
            />
            {form.node.value && is_replicated && (
              <ActionChoice
                label="Secondary node"
                value={form.secondary}
                options={[['', 'Choose a node'], ...nodes]}
                actionFor={(secondary) => (secondary ? actionWith({ secondary }) : null)}
                takes_first
              />
            )}
          </>
        )}
      </div>
      <div class="field-row">
        <ChoiceField
          label="Network"
          value={form.network}
          options={[...networkOptions(choices, project), [no_network, 'No network']]}
          actionFor={(network) => (network === no_network ? null : actionWith({ network, ip: '' }))}
        />
        {form.network.value !== no_network && <AddressField value={form.ip} network={form.network.value} />}
      </div>
      {(device_pools.length > 0 || form.device_pool.value) && (
        <div class="field-row">
          <ChoiceField
            label="Device pool"
            value={form.device_pool}
            options={[['', 'No PCI or USB device'], ...device_pools.map((name): Choice => [name, name])]}
            actionFor={(pool) => (pool ? actionWith({ ...anywhere, device: { pool } }) : null)}
          />
          {form.device_pool.value && (
            <CountField label="Devices" value={form.device_count} param="skein_devices" />
          )}
        </div>
      )}
    </>
  );
}

export function Resources(props: SectionProps) {
  const { form } = props;
  return (
    <>
      <div class="field-row">
        <CountField label="vCPUs" value={form.vcpus} param={['vcpus', overQuota('vCPUs')]} />
        <SizeField label="Memory" value={form.memory} param={['maxmem', overQuota('memory')]} />
        {(!form.template.value || hasDisks(form.template.value)) && (
          <SizeField label="Disk" value={form.disk} param={overQuota('disk space')} />
        )}
      </div>
      <Placement {...props} />
    </>
  );
}
