/** The forms of the actions that move, tag and clone instances. */
import { useSignal } from '@preact/signals';
import { isLocal } from '../../src/config/disk-templates.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { CheckField, SelectField, TextField } from '../components/fields.tsx';
import { href, navigate } from '../shell/router.ts';
import { cloneAction, type MoveKind, moveAction, tagAction } from './actions.ts';
import { useKnowsAllNodes, useNodeOptions } from './choices.ts';
import { parseWords } from './form-values.ts';
import type { InstanceRow } from './instance.ts';
import { NameField, nameProblem, readName } from './settings/name-field.tsx';

interface MoveProps {
  readonly kind: MoveKind;
  readonly instances: readonly InstanceRow[];
  /** The secondary nodes of a replicated instance. It can move nowhere else. */
  readonly snodes?: readonly string[];
}

export function MoveDialog({ kind, instances, snodes = [] }: MoveProps) {
  const target = useSignal('');
  const nodes = useNodeOptions()
    .filter(([name]) => instances.every(({ pnode }) => pnode !== name))
    .filter(([name]) => snodes.length === 0 || snodes.includes(name));
  const names = instances.map(({ name }) => name);
  const has_nowhere = useKnowsAllNodes() && nodes.length === 0 && instances.length === 1;
  const copies = kind === 'migrate' && instances.some(({ disk_template }) => isLocal(disk_template));
  const automatic = kind === 'move' ? 'Choose a node' : 'Chosen automatically';
  return (
    <ActionDialog
      action={{
        ...moveAction(kind, names, target.value),
        obstacle: has_nowhere && 'No other node can take it at the moment. See the page Nodes.',
      }}
      incomplete={kind === 'move' && !target.value}
    >
      <SelectField
        label="Target node"
        value={target}
        options={[['', automatic], ...nodes]}
        hint={copies && 'Local disks are copied too, so the time depends on their size.'}
      />
    </ActionDialog>
  );
}

/** Edits the tags of one instance, or adds tags to several. */
export function TagDialog({ instances }: { readonly instances: readonly InstanceRow[] }) {
  const before = instances.length === 1 ? instances[0]!.tags : [];
  const text = useSignal(before.join(' '));
  const after = parseWords(text.value);
  const added = after.filter((tag) => !before.includes(tag));
  const removed = before.filter((tag) => !after.includes(tag));
  const names = instances.map(({ name }) => name);
  return (
    <ActionDialog action={tagAction(names, added, removed)} incomplete={added.length + removed.length === 0}>
      <TextField
        label={instances.length === 1 ? 'Tags' : 'Tags to add'}
        hint="Separate tags with spaces."
        value={text}
      />
    </ActionDialog>
  );
}

export function CloneDialog({ name, snapshot = '' }: { readonly name: string; readonly snapshot?: string }) {
  const text = useSignal('');
  const start = useSignal(true);
  const new_name = readName(text);
  return (
    <ActionDialog
      action={cloneAction(name, new_name, snapshot, start.value)}
      incomplete={new_name === '' || nameProblem(new_name) !== null}
      onSuccess={() => navigate(href('instances', new_name))}
    >
      <NameField label="Name of the clone" value={text} />
      <CheckField label="Start the clone" value={start} />
    </ActionDialog>
  );
}
