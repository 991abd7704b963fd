import { useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { SelectField } from '../components/fields.tsx';
import { areValid, CountFields, countParams, retentionCounts } from './count-fields.tsx';
import { pruneBackups } from './schedule-actions.ts';

export function PruneDialog({
  name,
  targets,
}: {
  readonly name: string;
  readonly targets: readonly string[];
}) {
  const target = useSignal(targets[0] ?? '');
  const keep = useMemo(() => retentionCounts(), []);
  const counts = countParams(keep);
  const timezone = new Intl.DateTimeFormat().resolvedOptions().timeZone;
  return (
    <ActionDialog
      action={pruneBackups(name, { target: target.value, timezone, ...counts })}
      incomplete={!areValid(keep) || !Object.values(counts).some(Boolean)}
    >
      <SelectField label="Target" value={target} options={targets} />
      <CountFields fields={keep} />
    </ActionDialog>
  );
}
