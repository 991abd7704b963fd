/** The forms of the actions that move, tag and clone instances. */

import { useSignal } from '@preact/signals';
import { isLocal, isReplicated } from '../../src/config/disk-templates.ts';
import { ActionChoice } from '../actions/action-choice.tsx';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { CheckField, TextField } from '../components/fields.tsx';
import { href, navigate } from '../shell/router.ts';
import { cloneAction, type MoveKind, moveAction, tagAction } from './actions.ts';
import { useNodeOptions } from './choices.ts';
import { parseWords } from './form-values.ts';
import type { InstanceRow } from './instance.ts';
import { NameField, nameProblem, readName } from './settings/name-field.tsx';

interface MoveProps {
  readonly kind: MoveKind;
  readonly instances: readonly InstanceRow[];
  /** The secondary nodes of a replicated instance. */
  readonly snodes?: readonly string[];
}

export function MoveDialog({ kind, instances, snodes = [] }: MoveProps) {
  const target = useSignal('');
  const names = instances.map(({ name }) => name);
  const lacksReplica = (node: string): boolean =>
    kind === 'migrate' &&
    !['', ...snodes].includes(node) &&
    instances.some(({ disk_template, pnode }) => isReplicated(disk_template) && pnode !== node);
  const actionFor = (node: string) => moveAction(kind, names, node, lacksReplica(node));
  const nodes = useNodeOptions().map(
    ([node, label]) =>
      [node, names.length === 1 && lacksReplica(node) ? `${label}, needs a new replica` : label] as const,
  );
  function hint(): string | false {
    if (lacksReplica(target.value))
      return `${names.length === 1 ? `${target.value} has no replica, so` : `If ${target.value} has no replica,`} one is filled there first. The guest keeps running, and keeps its present replica meanwhile. The time depends on the size of its disks.`;
    const copies = kind === 'migrate' && instances.some(({ disk_template }) => isLocal(disk_template));
    return copies && 'Local disks are copied too, so the time depends on their size.';
  }
  const needsNode = (node: string): boolean => kind === 'move' && node === '';
  return (
    <ActionDialog action={actionFor(target.value)} incomplete={needsNode(target.value)}>
      <ActionChoice
        label="Target node"
        value={target}
        options={[['', needsNode('') ? 'Choose a node' : 'Chosen automatically'], ...nodes]}
        actionFor={(node) => (names.length > 1 || needsNode(node) ? null : actionFor(node))}
        hint={hint()}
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
