import { signal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { CheckField, SelectField, TextField } from '../components/fields.tsx';
import type { Schedule } from './data.ts';
import { addSchedule, editableTime, modifySchedule, type ScheduleParams } from './schedule-actions.ts';
import './backups.css';

const counts = [
  ['keep_last', 'Keep newest', 0],
  ['keep_daily', 'Keep daily', 7],
  ['keep_weekly', 'Keep weekly', 4],
  ['keep_monthly', 'Keep monthly', 0],
] as const;

const words = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);
const countError = (text: string): string | false => !/^\s*\d+\s*$/.test(text) && 'Enter a whole number.';

function createForm(target: string, old: Schedule | undefined) {
  return {
    name: signal(old?.name ?? ''),
    target: signal(old?.target ?? target),
    at: signal(old ? editableTime(old.at) : '02:30'),
    timezone: signal(old?.timezone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone),
    all: signal(!old?.tags.length && !old?.groups.length),
    tags: signal(old?.tags.join(' ') ?? ''),
    groups: signal(old?.groups.join(' ') ?? ''),
    keep: counts.map(([param, label, count]) => ({
      param,
      label,
      value: signal(String(old?.[param] ?? count)),
    })),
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
    ...Object.fromEntries(form.keep.map(({ param, value }) => [param, Number(value.value)])),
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
  const params = paramsOf(form);
  const chosen = params['all'] ?? params['tags'] ?? params['groups'];
  return (
    <ActionDialog
      action={(old ? modifySchedule : addSchedule)(name, params)}
      incomplete={!name || !chosen || form.keep.some(({ value }) => countError(value.value))}
    >
      {!old && (
        <TextField label="Name" value={form.name} param="schedule_name" placeholder="nightly" required />
      )}
      <SelectField label="Target" value={form.target} options={targets} />
      <TextField
        label="When"
        value={form.at}
        param={['time', 'at']}
        required
        hint={`${old ? `Now: ${old.when}. ` : ''}Examples: “02:30”, “mon-fri 18:00”, “hourly”, or five cron fields.`}
      />
      <TextField label="Time zone" value={form.timezone} param={/time ?zone/} required />
      <CheckField label="Back up all instances" value={form.all} />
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
      <div class="retention">
        {form.keep.map((field) => (
          <TextField key={field.param} {...field} type="number" error={countError(field.value.value)} />
        ))}
      </div>
      <p class="hint">
        Each run deletes all other backups of its instances in the target,{' '}
        <strong>including those made by hand</strong>. If all four numbers are 0, nothing is deleted.
      </p>
    </ActionDialog>
  );
}
