import { type Signal, signal, useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { CheckField, SelectField, TextField } from '../components/fields.tsx';
import { addGroup, assignNodes, renameGroup, setGroupPolicy } from './actions.ts';

export interface Group {
  readonly name: string;
  readonly alloc_policy: string;
  readonly node_list: readonly string[];
  readonly pinst_cnt: number;
}

export interface GroupProps {
  readonly group: Group;
  readonly all: readonly Group[];
}

export const policies: Readonly<Record<string, string>> = {
  preferred: 'Placed here',
  last_resort: 'Placed here only if other groups are full',
  unallocable: 'Not placed here',
};

const PolicyField = ({ value }: { readonly value: Signal<string> }) => (
  <SelectField label="New instances" value={value} options={Object.entries(policies)} />
);

function useName(all: readonly Group[], label: string) {
  const typed = useSignal('');
  const name = typed.value.trim();
  const taken = all.some((group) => group.name === name);
  const error = taken && 'A group with this name already exists.';
  const field = (
    <TextField
      label={label}
      value={typed}
      error={error}
      param={['group_name', 'new_name', name_taken]}
      required
    />
  );
  return { name, field, incomplete: name === '' || taken };
}

export function AddGroupDialog({ all }: Pick<GroupProps, 'all'>) {
  const { name, field, incomplete } = useName(all, 'Name');
  const policy = useSignal('preferred');
  return (
    <ActionDialog action={addGroup(name, policy.value)} incomplete={incomplete}>
      {field}
      <PolicyField value={policy} />
    </ActionDialog>
  );
}

export function RenameGroupDialog({ group, all }: GroupProps) {
  const { name, field, incomplete } = useName(all, 'New name');
  return (
    <ActionDialog action={renameGroup(group.name, name)} incomplete={incomplete}>
      {field}
    </ActionDialog>
  );
}

export function PolicyDialog({ group }: GroupProps) {
  const policy = useSignal(group.alloc_policy);
  return (
    <ActionDialog
      action={setGroupPolicy(group.name, policy.value)}
      incomplete={policy.value === group.alloc_policy}
    >
      <PolicyField value={policy} />
    </ActionDialog>
  );
}

export function AssignDialog({ group, all }: GroupProps) {
  const others = all.filter((other) => other !== group);
  const nodes = useMemo(
    () =>
      others.flatMap(({ name: from, node_list }) =>
        node_list.map((name) => ({ name, from, chosen: signal(false) })),
      ),
    [all],
  );
  const names = nodes.filter(({ chosen }) => chosen.value).map(({ name }) => name);
  return (
    <ActionDialog action={assignNodes(group.name, names)} incomplete={names.length === 0}>
      {nodes.map(({ name, from, chosen }) => (
        <CheckField key={name} label={`${name} (in ${from})`} value={chosen} />
      ))}
    </ActionDialog>
  );
}
