/**
 * The form fields for the size and the placement of a new instance. The chosen storage limits the nodes, and
 * the node limits the networks.
 */
import type { Signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { hasDisks, isReplicated } from '../../src/config/disk-templates.ts';
import { overQuota } from '../actions/refusal.ts';
import { SelectField, SizeField } from '../components/fields.tsx';
import {
  type Choice,
  networkOptions,
  nodeOption,
  templateOption,
  useUsableNodes,
} from '../instances/choices.ts';
import { CountField } from '../instances/number-fields.tsx';
import { AddressField } from '../instances/settings/nic-dialog.tsx';
import { PoolField, usePoolNames } from '../storage/pool-field.tsx';
import { diskProblem, no_network, type SectionProps } from './create-form.ts';

interface ChoiceProps {
  readonly label: string;
  readonly value: Signal<string>;
  readonly options: readonly Choice[];
  /**
   * Takes the first option if the chosen one is no longer offered. Otherwise the user has to choose again.
   */
  readonly falls_back?: boolean;
}

export function ChoiceField({ label, value, options, falls_back }: ChoiceProps) {
  const offered = options.some(([key]) => key === value.value);
  useLayoutEffect(() => {
    if (!offered && (falls_back || value.value === '')) value.value = options[0]?.[0] ?? '';
  });
  const problem =
    options.length > 0
      ? 'This is not available with the other choices. Choose another.'
      : 'None is available at the moment.';
  return (
    <SelectField
      label={label}
      value={value}
      options={offered ? options : [...options, value.value]}
      error={!offered && problem}
    />
  );
}

function Placement({ form, choices, project }: SectionProps) {
  const templates = choices.disk_templates.filter(
    ({ name }) => form.kind.value !== 'image' || hasDisks(name),
  );
  const template = templates.find(({ name }) => name === form.template.value);
  const nodes = useUsableNodes().filter(({ group }) => template?.groups.includes(group));
  const pools = usePoolNames(project, form.template.value);
  const primary = nodes.find(({ name }) => name === form.node.value);
  const secondaries = nodes
    .filter((node) => node !== primary && node.group === primary?.group)
    .sort((a, b) => (b.mfree ?? 0) - (a.mfree ?? 0));
  // Offer all networks until a storage is chosen. With an empty list, a project's form would fall back to "no
  // network".
  const networks = choices.networks.filter(({ groups }) =>
    groups.some((group) => !template || template.groups.includes(group)),
  );
  return (
    <>
      <div class="field-row">
        <ChoiceField label="Storage" value={form.template} options={templates.map(templateOption)} />
        <PoolField value={form.pool} names={pools} unset="Default" />
        {(nodes.length > 0 || form.node.value) && (
          <>
            <ChoiceField
              label="Node"
              value={form.node}
              options={[['', 'Chosen automatically'], ...nodes.map(nodeOption)]}
            />
            {primary && isReplicated(form.template.value) && (
              <ChoiceField
                label="Secondary node"
                falls_back
                value={form.secondary}
                options={secondaries.map(nodeOption)}
              />
            )}
          </>
        )}
      </div>
      <div class="field-row">
        <ChoiceField
          label="Network"
          value={form.network}
          options={[...networkOptions(networks, primary?.group ?? null, project), [no_network, 'No network']]}
        />
        {form.network.value !== no_network && <AddressField value={form.ip} network={form.network.value} />}
      </div>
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
          <SizeField
            label="Disk"
            value={form.disk}
            param={overQuota('disk space')}
            error={diskProblem(props)}
          />
        )}
      </div>
      <Placement {...props} />
    </>
  );
}
