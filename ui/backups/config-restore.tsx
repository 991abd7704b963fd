/** Restores a backup of the configuration, after a dry run has shown what it will do. */
import { useMemo } from 'preact/hooks';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { call, type Result } from '../api/calls.ts';
import { useResource } from '../api/resource.ts';
import { Loaded } from '../components/states.tsx';
import { dateTime } from '../format.ts';
import { restoreConfig } from './config-actions.ts';

type Report = Result<'config-backup.restore'>;

function Section({ title, lines }: { readonly title: string; readonly lines: readonly string[] }) {
  if (lines.length === 0) return null;
  return (
    <div>
      <h3>{title}</h3>
      <ul class="reasons">
        {lines.map((line) => (
          <li key={line}>{line}</li>
        ))}
      </ul>
    </div>
  );
}

function Outcome({ report, is_done }: { readonly report: Report; readonly is_done: boolean }) {
  const having = (wanted: string): readonly string[] =>
    report.objects
      .filter(({ result }) => result === wanted)
      .map(({ kind, name, note }) => `${kind} ${name}${note && `: ${note}`}`);
  return (
    <>
      <p>
        This is the configuration of {report.cluster_name} from {dateTime(report.time)}.
      </p>
      <Section title={is_done ? 'Restored' : 'Will be restored'} lines={having('restored')} />
      <Section title={is_done ? 'Skipped' : 'Will be skipped'} lines={having('skipped')} />
      {is_done && <Section title="What remains to do" lines={report.remaining} />}
    </>
  );
}

export function ConfigRestoreDialog({ target, id }: { readonly target: string; readonly id: string }) {
  // Use a new cache key each time, because the plan of an earlier dialog may be out of date.
  const key = useMemo(() => crypto.randomUUID(), []);
  const plan = useResource(key, () => call('config-backup.restore', { target, id, dry_run: true }), {
    timer_only: true,
  });
  const obstacle =
    plan.data?.objects.every(({ result }) => result !== 'restored') === true &&
    'This backup has nothing to add to the cluster.';
  return (
    <ActionDialog
      action={{ ...restoreConfig(target, id), obstacle }}
      incomplete={!plan.data}
      result={(report: Report) => <Outcome report={report} is_done />}
    >
      <Loaded resource={plan}>{(report) => <Outcome report={report} is_done={false} />}</Loaded>
    </ActionDialog>
  );
}
