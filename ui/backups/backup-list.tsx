/** The table of backups, of one instance or of all. */

import { doubtText } from '../../src/config/copies/doubt-text.ts';
import type { Action } from '../actions/action.ts';
import { confirmAction } from '../actions/action-dialog.tsx';
import { may, mayCall, mayInstance, operates, read_backup_files } from '../api/session.ts';
import { Badge } from '../components/badge.tsx';
import { Button, LinkButton } from '../components/button.tsx';
import { DateTime } from '../components/date-time.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Empty, Notice } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import { ago, bytes } from '../format.ts';
import { deleteBackupAction, verifyBackupAction } from '../instances/backup-actions.ts';
import { href } from '../shell/router.ts';
import { type Backup, type Backups, byRole } from './data.ts';
import { RestoreDialog } from './restore-dialog.tsx';

const instance_column: Column<Backup> = {
  title: 'Instance',
  cell: ({ instance, removed, former_name, project }) => (
    <>
      <strong>{instance}</strong> {removed && <Badge>Removed</Badge>}
      {former_name && <div class="hint">It was named {former_name}.</div>}
      {removed && !project && !may('cluster', 'modify') && (
        <div class="hint">Only an administrator can restore it.</div>
      )}
    </>
  ),
  sort: ({ instance }) => instance,
};

function Taken({ backup: { time, other_instance, renamed_to, doubt } }: { readonly backup: Backup }) {
  return (
    <>
      <DateTime time={time} /> {doubt && <Badge tone="warn">Doubtful</Badge>}
      {doubt && <div class="hint">{doubtText('It', doubt)}.</div>}
      {other_instance && (
        <div class="hint">Belongs to {renamed_to ?? 'a removed instance that had this name'}</div>
      )}
    </>
  );
}

function Condition({ backup: { problem, verified } }: { readonly backup: Backup }) {
  const error = problem ?? verified?.error;
  if (!error)
    return verified ? <Badge tone="ok">Verified {ago(verified.time)}</Badge> : <Badge>Not verified</Badge>;
  return (
    <>
      <Badge tone="bad">{problem ? 'Damaged' : 'Verification failed'}</Badge>
      <div class="hint">{error}</div>
    </>
  );
}

function Buttons({ backup }: { readonly backup: Backup }) {
  const owner = { name: backup.instance, project: backup.project };
  const confirm = (verb: 'export' | 'remove', action: Action) =>
    confirmAction(may('instance', verb, owner.name) ? action : byRole(action, backup));
  return (
    <div class="row-actions">
      {mayInstance('modify', owner) && (!backup.removed || operates(backup.project)) && (
        <Button small onClick={() => openDialog(<RestoreDialog backup={backup} />)}>
          Restore
        </Button>
      )}
      {mayCall(...read_backup_files) && !backup.problem && (
        <LinkButton
          small
          href={href('backups', 'files', backup.target, backup.former_name ?? backup.instance, backup.id)}
        >
          Files
        </LinkButton>
      )}
      {mayInstance('export', owner) && (
        <Button small onClick={() => confirm('export', verifyBackupAction(backup))}>
          Verify
        </Button>
      )}
      {mayInstance('remove', owner) && (
        <Button small onClick={() => confirm('remove', deleteBackupAction(backup))}>
          Delete
        </Button>
      )}
    </div>
  );
}

export function BackupList({
  backups,
  targets,
  with_instance = false,
}: Backups & { readonly with_instance?: boolean }) {
  const columns: readonly Column<Backup>[] = [
    ...(with_instance ? [instance_column] : []),
    // The backups of one instance come in the order in which they were made, even if a clock was wrong.
    {
      title: 'Taken',
      cell: (backup) => <Taken backup={backup} />,
      sort: (backup) => (with_instance ? backup.time : backups.indexOf(backup)),
    },
    { title: 'Target', wide: true, cell: ({ target }) => target, sort: ({ target }) => target },
    { title: 'Kind', wide: true, cell: ({ kind }) => (kind === 'full' ? 'Full' : 'Incremental') },
    { title: 'Size', wide: true, numeric: true, cell: ({ size_bytes }) => bytes(size_bytes) },
    {
      title: 'Condition',
      wide: with_instance && !backups.some(({ problem, verified }) => problem ?? verified?.error),
      cell: (backup) => <Condition backup={backup} />,
    },
    { title: '', width: '310px', cell: (backup) => <Buttons backup={backup} /> },
  ];
  const empty = (
    <Empty
      title={
        targets.length > 0
          ? 'There are no backups to show'
          : `${may('instance', 'read') ? 'The cluster' : 'Your project'} has no backup target`
      }
    >
      {targets.length === 0 && may('cluster', 'modify') && (
        <>
          Add a directory or an S3 bucket under <a href={href('backups', 'targets')}>Targets</a>.
        </>
      )}
    </Empty>
  );
  return (
    <>
      {targets.map(
        ({ name, error }) =>
          error && (
            <Notice key={name} tone="warn">
              The target {name} cannot be read: {error}
            </Notice>
          ),
      )}
      <Table
        label="Backups"
        rows={backups}
        columns={columns}
        rowKey={({ target, id }) => `${target}/${id}`}
        initial_sort="-Taken"
        empty={empty}
      />
    </>
  );
}
