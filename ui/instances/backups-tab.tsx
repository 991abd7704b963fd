import { useSignal } from '@preact/signals';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { hasRole, may, mayInstance } from '../api/session.ts';
import { BackupList } from '../backups/backup-list.tsx';
import { maySeeSchedules, useBackups } from '../backups/data.ts';
import { PruneDialog } from '../backups/prune-dialog.tsx';
import { InstanceSchedules } from '../backups/schedules.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { CheckField, SelectField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { Loaded } from '../components/states.tsx';
import { useProjects } from '../projects/data.ts';
import { createBackupAction } from './backup-actions.ts';
import type { Instance } from './instance.ts';

function CreateDialog({ name, targets }: { readonly name: string; readonly targets: readonly string[] }) {
  const target = useSignal(targets[0] ?? '');
  const full = useSignal(false);
  return (
    <ActionDialog action={createBackupAction(name, target.value, full.value)}>
      <SelectField label="Target" value={target} options={targets} />
      <CheckField label="Make a full backup" value={full} />
    </ActionDialog>
  );
}

export function BackupsTab({ instance }: { readonly instance: Instance }) {
  const resource = useBackups(instance.name);
  const project = useProjects().data?.find(({ name }) => name === instance.project);
  const all_targets =
    resource.data?.targets.filter(({ reserved }) => !reserved).map(({ name }) => name) ?? [];
  const targets = may('instance', 'export', instance.name) ? all_targets : (project?.backup_targets ?? []);
  const create = mayInstance('export', instance) && targets.length > 0 && (
    <Button
      small
      icon="plus"
      onClick={() => openDialog(<CreateDialog name={instance.name} targets={targets} />)}
    >
      Back up now
    </Button>
  );
  const used = [...new Set(resource.data?.backups.map(({ target }) => target))];
  const may_prune = may('instance', 'remove', instance.name) || hasRole(instance.project, 'admin');
  const prune = may_prune && used.length > 0 && (
    <Button small onClick={() => openDialog(<PruneDialog name={instance.name} targets={used} />)}>
      Prune
    </Button>
  );
  return (
    <>
      <Card
        title="Backups"
        flush
        actions={
          <div class="row-actions">
            {prune}
            {create}
          </div>
        }
      >
        <Loaded resource={resource}>{(data) => <BackupList {...data} />}</Loaded>
      </Card>
      {maySeeSchedules() && <InstanceSchedules instance={instance.name} />}
    </>
  );
}
