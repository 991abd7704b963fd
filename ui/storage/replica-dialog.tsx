/** Moves the secondary replica of a mirrored instance to another node, or rebuilds it. */
import { useSignal } from '@preact/signals';
import { ActionChoice } from '../actions/action-choice.tsx';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { useNodeOptions } from '../instances/choices.ts';
import { replaceReplica } from './actions.ts';

interface Props {
  readonly instance: { readonly name: string; readonly snodes: readonly string[] };
}

export function ReplicaDialog({ instance: { name, snodes } }: Props) {
  const node = useSignal('');
  const actionFor = (wanted: string) => replaceReplica(name, snodes[0], wanted);
  const nodes = useNodeOptions().map(
    ([each, label]) => [each, each === snodes[0] ? `${each} (rebuild it where it is)` : label] as const,
  );
  return (
    <ActionDialog action={actionFor(node.value)}>
      <ActionChoice
        label="Secondary node"
        value={node}
        options={[['', 'Chosen automatically'], ...nodes]}
        actionFor={actionFor}
      />
    </ActionDialog>
  );
}
