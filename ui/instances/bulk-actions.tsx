import { confirmAction } from '../actions/action-dialog.tsx';
import { mayInstance } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { powerAction, removeAction } from './actions.ts';
import { MoveDialog, TagDialog } from './dialogs.tsx';
import { canStart, type InstanceRow, isRunning, isStopped } from './instance.ts';

type Rows = readonly InstanceRow[];

interface BulkAction {
  readonly label: string;
  readonly right: 'power' | 'move' | 'tag' | 'remove';
  applies?(instance: InstanceRow): boolean;
  open(instances: Rows): void;
}

const power = (kind: Parameters<typeof powerAction>[0]) => (instances: Rows) =>
  confirmAction(
    powerAction(
      kind,
      instances.map(({ name }) => name),
    ),
  );

const bulk_actions: readonly BulkAction[] = [
  { label: 'Start', right: 'power', applies: canStart, open: power('start') },
  { label: 'Shut down', right: 'power', applies: (each) => !isStopped(each), open: power('shutdown') },
  { label: 'Reboot', right: 'power', applies: isRunning, open: power('reboot') },
  {
    label: 'Migrate',
    right: 'move',
    applies: (each) => isRunning(each) && each.can_migrate,
    open: (rows) => openDialog(<MoveDialog kind="migrate" instances={rows} />),
  },
  { label: 'Tag', right: 'tag', open: (rows) => openDialog(<TagDialog instances={rows} />) },
  { label: 'Remove', right: 'remove', open: (rows) => confirmAction(removeAction(rows)) },
];

export const mayActOnInstances = (): boolean => bulk_actions.some(({ right }) => mayInstance(right));

export function BulkActions({ selected, onClear }: { readonly selected: Rows; onClear(): void }) {
  return (
    <section class="bulk-actions card" aria-label="Actions for the selected instances">
      <strong role="status">{selected.length} selected</strong>
      {bulk_actions
        .filter(({ right }) => mayInstance(right))
        .map(({ label, right, applies = () => true, open }) => {
          const rows = selected.filter((each) => applies(each) && mayInstance(right, each));
          return (
            <Button key={label} small disabled={rows.length === 0} onClick={() => open(rows)}>
              {label}
            </Button>
          );
        })}
      <Button kind="quiet" small icon="close" label="Clear the selection" onClick={onClear} />
    </section>
  );
}
