/** The field that chooses a storage pool. It appears only in a cluster that has named pools. */
import type { Signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { SelectField } from '../components/fields.tsx';
import { useChoices } from '../instances/choices.ts';

/** Returns the pools that the project may use for the disk template, or for any if that is empty. */
export const usePoolNames = (project: string | null, template: string): readonly string[] =>
  (useChoices(project).data?.pools ?? [])
    .filter(({ disk_templates }) => template === '' || disk_templates.includes(template))
    .map(({ name }) => name);

interface Props {
  readonly value: Signal<string>;
  readonly names: readonly string[];
  /** The label of the choice that names no pool. */
  readonly unset: string;
}

export function PoolField({ value, names, unset }: Props) {
  useLayoutEffect(() => {
    if (!names.includes(value.value)) value.value = '';
  });
  return names.length > 0 ? (
    <SelectField label="Pool" value={value} options={[['', unset], ...names]} />
  ) : null;
}
