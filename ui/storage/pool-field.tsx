/** The field that chooses a storage pool. It appears only in a cluster that has named pools. */
import type { Signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import type { Action } from '../actions/action.ts';
import { ActionChoice } from '../actions/action-choice.tsx';
import { useChoices } from '../instances/choices.ts';

/** Returns the pools that the project may use. */
export const usePoolNames = (project: string | null): readonly string[] =>
  (useChoices(project).data?.pools ?? []).map(({ name }) => name);

interface Props {
  readonly value: Signal<string>;
  readonly names: readonly string[];
  /** The label of the choice that names no pool. */
  readonly unset: string;
  actionFor(pool: string): Action | null;
}

export function PoolField({ value, names, unset, actionFor }: Props) {
  useLayoutEffect(() => {
    if (!names.includes(value.value)) value.value = '';
  });
  return names.length > 0 ? (
    <ActionChoice actionFor={actionFor} label="Pool" value={value} options={[['', unset], ...names]} />
  ) : null;
}
