/**
 * The fields for the filter of a network interface. The members of a project can choose only its security
 * groups.
 */
import { signal } from '@preact/signals';
import { default_max_connections, type FilterParams } from '../../../src/config/firewall/nic-filter.ts';
import { may } from '../../api/session.ts';
import { SelectField, TextField } from '../../components/fields.tsx';
import { GroupsField } from '../../firewall/groups-field.tsx';
import { parseWords } from '../form-values.ts';
import type { FilterSettings } from './nic-settings.ts';

type FilterForm = ReturnType<typeof newFilterForm>;

const source_checks = [
  ['', 'As set on the network'],
  ['yes', 'On'],
  ['no', 'Off'],
] as const;

export const newFilterForm = (own: FilterParams = {}) => ({
  firewall: signal<readonly string[]>(own.firewall?.split('+') ?? []),
  source_check: signal(own.source_check === undefined ? '' : own.source_check ? 'yes' : 'no'),
  extra_sources: signal(own.extra_sources?.replaceAll('+', ' ') ?? ''),
  max_connections: signal(String(own.max_connections ?? '')),
});

export const readFilter = (form: FilterForm): FilterSettings => ({
  firewall: form.firewall.value.join('+'),
  source_check: form.source_check.value,
  extra_sources: parseWords(form.extra_sources.value).join('+'),
  max_connections: form.max_connections.value.trim(),
});

export function FilterFields({
  form,
  project,
}: {
  readonly form: FilterForm;
  readonly project: string | null;
}) {
  const groups = (
    <GroupsField
      value={form.firewall}
      project={project}
      hint="These apply in addition to the groups of the network."
    />
  );
  if (!may('cluster', 'modify')) return groups;
  return (
    <>
      {groups}
      <div class="field-row">
        <SelectField
          label="Source check"
          value={form.source_check}
          options={source_checks}
          hint="Lets the guest send only from its own addresses."
        />
        <TextField
          label="Connection limit"
          type="number"
          value={form.max_connections}
          param="max_connections"
          placeholder={String(default_max_connections)}
        />
      </div>
      <TextField
        label="Extra sources"
        value={form.extra_sources}
        param="extra_sources"
        placeholder="Optional"
        hint="Further MAC addresses, IP addresses and prefixes that pass the source check."
      />
    </>
  );
}
