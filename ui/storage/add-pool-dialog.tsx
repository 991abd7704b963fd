import { useSignal } from '@preact/signals';
import { type PoolKind, pool_kind_names, pool_kinds } from '../../src/config/storage/pool-kinds.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { SelectField, TextField } from '../components/fields.tsx';
import { NamesField } from '../components/names-field.tsx';
import { addPool } from './actions.ts';

const kinds = pool_kind_names.map(
  (kind) => [kind, pool_kinds[kind].label.replace(/^./, (first) => first.toUpperCase())] as const,
);

export function AddPoolDialog() {
  const [name, kind, location] = [useSignal(''), useSignal('dir'), useSignal('')];
  const nodes = useSignal<readonly string[]>([]);
  const offered = useResource('node names', () => query<{ name: string }>('node', ['name']));
  const pool = {
    name: name.value.trim(),
    kind: kind.value as PoolKind,
    location: location.value.trim(),
    nodes: nodes.value,
  };
  return (
    <ActionDialog action={addPool(pool)} incomplete={!pool.name || !pool.location}>
      <TextField label="Name" value={name} param={['pool_name', name_taken]} required />
      <SelectField label="Type" value={kind} options={kinds} />
      <TextField
        label="Location"
        value={location}
        param="location"
        hint="A path, a volume group, VG/POOL for a thin pool, or the name of a pool in Ceph."
        required
      />
      <NamesField
        label="Nodes"
        value={nodes}
        offered={offered}
        hint="Choose none for all nodes, including those that join later."
      />
    </ActionDialog>
  );
}
