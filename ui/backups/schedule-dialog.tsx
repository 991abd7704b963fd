import { signal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { backupLimitsOf, backupLimitsText } from '../../src/config/projects/backup-limits.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { CheckField, SelectField, TextField } from '../components/fields.tsx';
import { useProjects } from '../projects/data.ts';
import { useProjectChoice } from '../projects/fields.tsx';
import { areValid, CountFields, countParams, retentionCounts } from './count-fields.tsx';
import type { Schedule } from './data.ts';
import { addSchedule, editableTime, modifySchedule, type ScheduleParams } from './schedule-actions.ts';

const words = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);

function createForm(target: string, old: Schedule | undefined) {
  return {
    name: signal(old?.name ?? ''),
    target: signal(old?.target ?? target),
    at: signal(old ? editableTime(old.at) : '02:30'),
    timezone: signal(old?.timezone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone),
    all: signal(!old?.tags.length && !old?.groups.length),
    tags: signal(old?.tags.join(' ') ?? ''),
    groups: signal(old?.groups.join(' ') ?? ''),
    keep: retentionCounts(old),
  };
}

function paramsOf(form: ReturnType<typeof createForm>): ScheduleParams {
  const [tags, groups] = [words(form.tags.value), words(form.groups.value)];
  return {
    target: form.target.value,
    at: form.at.value.trim(),
    timezone: form.timezone.value.trim(),
    ...(form.all.value
      ? { all: true }
      : { ...(tags.length > 0 && { tags }), ...(groups.length > 0 && { groups }) }),
    ...countParams(form.keep),
  };
}

export function ScheduleDialog({
  targets,
  old,
}: {
  readonly targets: readonly string[];
  readonly old?: Schedule;
}) {
  const form = useMemo(() => createForm(targets[0] ?? '', old), []);
  const name = form.name.value.trim();
  const choice = useProjectChoice('admin');
  const owner = old ? old.project : choice.project;
  const project = useProjects().data?.find((each) => each.name === owner);
  const offered = owner ? (project?.backup_targets ?? []) : targets;
  const target = old || offered.includes(form.target.value) ? form.target.value : (offered[0] ?? '');
  useEffect(() => {
    form.target.value = target;
  }, [target]);
  const params: ScheduleParams = { ...paramsOf(form), ...(!old && owner && { project: owner }) };
  const chosen = params['all'] ?? params['tags'] ?? params['groups'];
  return (
    <ActionDialog
      action={(old ? modifySchedule : addSchedule)(name, params)}
      incomplete={!name || !chosen || !target || !areValid(form.keep)}
    >
      {!old && (
        <TextField label="Name" value={form.name} param="schedule_name" placeholder="nightly" required />
      )}
      {!old && choice.field}
      <SelectField label="Target" value={form.target} options={offered} />
      <TextField
        label="When"
        value={form.at}
        param={['time', 'at']}
        required
        hint={`${old ? `Now: ${old.when}. ` : ''}Examples: “02:30”, “mon-fri 18:00”, “hourly”, or five cron fields.`}
      />
      <TextField label="Time zone" value={form.timezone} param="timezone" required />
      <CheckField label={`Back up all instances${owner ? ` of ${owner}` : ''}`} value={form.all} />
      {!form.all.value && (
        <>
          <TextField
            label="Tags"
            value={form.tags}
            param={['tag', 'tags']}
            hint="Instances with one of these tags. Separate them with spaces."
          />
          <TextField
            label="Node groups"
            value={form.groups}
            param="groups"
            hint="Also the instances in these groups."
          />
        </>
      )}
      <CountFields fields={form.keep} />
      <p class="hint">
        Each run deletes all other backups of its instances in the target,{' '}
        <strong>including those made by hand</strong>.{' '}
        {project
          ? `Schedules of ${project.name}: ${backupLimitsText(backupLimitsOf(project))}.`
          : 'If all four numbers are 0, nothing is deleted.'}
      </p>
    </ActionDialog>
  );
}
