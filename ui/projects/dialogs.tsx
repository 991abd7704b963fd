import { type Signal, signal, useSignal } from '@preact/signals';
import type { ComponentProps } from 'preact';
import { useMemo } from 'preact/hooks';
import { type BackupLimits, backupLimitsOf } from '../../src/config/projects/backup-limits.ts';
import type { Quota } from '../../src/config/projects/project-schemas.ts';
import { ActionDialog } from '../actions/action-dialog.tsx';
import { name_taken } from '../actions/refusal.ts';
import { isBlankSize, parseSize, sizeText } from '../actions/sizes.ts';
import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { areValid, CountFields, countParams } from '../backups/count-fields.tsx';
import { useTargets } from '../backups/data.ts';
import { CheckField, SelectField, SizeField, TextField } from '../components/fields.tsx';
import { NamesField } from '../components/names-field.tsx';
import { Notice } from '../components/states.tsx';
import { useDevicePools } from '../devices/data.ts';
import { useChoices } from '../instances/choices.ts';
import type { InstanceRow } from '../instances/instance.ts';
import { useAllowsAnonymous } from '../settings/anonymous-notice.tsx';
import { href, navigate } from '../shell/router.ts';
import {
  addProject,
  assignInstance,
  blank_project,
  editProject,
  type GrantKind,
  type ProjectSettings,
  quota_resources,
  requiringAuthentication,
} from './actions.ts';
import { useProjectNames } from './data.ts';
import { no_project } from './fields.tsx';

interface Limit {
  readonly key: string;
  readonly label: string;
  readonly is_size: boolean;
  readonly text: Signal<string>;
}

/** Returns undefined for no limit, and null for an invalid one. */
function readLimit({ is_size, text }: Limit): number | null | undefined {
  if (isBlankSize(text.value)) return undefined;
  if (is_size) return text.value.startsWith('0 ') ? 0 : parseSize(text.value);
  return /^\s*\d{1,9}\s*$/.test(text.value) ? Number(text.value) : null;
}

const newLimits = (quota: Quota): readonly Limit[] =>
  quota_resources.map((resource) => {
    const [limit, format] = [quota[resource.key], resource.is_size ? sizeText : String];
    return { ...resource, text: signal(limit === undefined ? '' : format(limit)) };
  });

function limitField(limit: Limit) {
  const { key, label, text, is_size } = limit;
  if (is_size) return <SizeField key={key} label={label} value={text} />;
  return (
    <TextField
      key={key}
      type="number"
      label={label}
      value={text}
      error={readLimit(limit) === null && 'Enter a whole number.'}
    />
  );
}

const grant_kinds = {
  pools: {
    label: 'Storage pools',
    hint: 'It can always use the default pools. Choose one of those only to give it a quota.',
    quota: 'Quota in',
    is_size: true,
  },
  device_pools: {
    label: 'Device pools',
    hint: 'Its instances can get PCI and USB devices only from these.',
    quota: 'Devices of',
    is_size: false,
  },
};

type Offered = ComponentProps<typeof NamesField>['offered'];

function useGrants(project: ProjectSettings, kind: GrantKind, offered: Offered) {
  const [before, { label, hint, quota, is_size }] = [project[kind] ?? {}, grant_kinds[kind]];
  const granted = useSignal<readonly string[]>(Object.keys(before).sort());
  const texts = useMemo(() => new Map<string, Signal<string>>(), []);
  const limits = granted.value.map((key): Limit => {
    const [limit, format] = [before[key], is_size ? sizeText : String];
    if (!texts.has(key)) texts.set(key, signal(typeof limit === 'number' ? format(limit) : ''));
    return { key, label: `${quota} ${key}`, is_size, text: texts.get(key)! };
  });
  const fields = (offered.data ?? []).length + Object.keys(before).length > 0 && (
    <>
      <NamesField label={label} value={granted} offered={offered} hint={hint} />
      {limits.map(limitField)}
    </>
  );
  const wanted = Object.fromEntries(limits.map((limit) => [limit.key, readLimit(limit) ?? null]));
  return { limits, fields, wanted };
}

const backup_limits = [
  ['schedules', 'Schedules'],
  ['runs_per_day', 'Runs per day'],
  ['min_keep', 'Keep at least'],
  ['max_keep', 'Keep at most'],
] as const;

const backupCounts = (limits: BackupLimits) =>
  backup_limits.map(([param, label]) => ({ param, label, value: signal(String(limits[param])) }));

const useNames = (kind: string) =>
  useResource(`${kind} names`, () => query<{ name: string }>(kind, ['name']));

/** The dialog that edits a project, or adds one if `project` is undefined. */
export function ProjectDialog({ project }: { readonly project?: ProjectSettings }) {
  const before = project ?? blank_project;
  const [name, description] = [useSignal(before.name), useSignal(before.description)];
  const [networks, groups, targets] = [
    useSignal(before.networks),
    useSignal(before.groups),
    useSignal(before.backup_targets),
  ];
  const [allows_anonymous, agrees] = [useAllowsAnonymous(), useSignal(false)];
  const limits = useMemo(() => newLimits(before.quota), []);
  const counts = useMemo(() => backupCounts(backupLimitsOf(before)), []);
  const choices = useChoices(null);
  const pools = useGrants(before, 'pools', { ...choices, data: choices.data?.pools });
  const devices = useGrants(before, 'device_pools', useDevicePools());
  const wanted: ProjectSettings = {
    name: name.value.trim(),
    description: description.value,
    quota: Object.fromEntries(limits.map((limit) => [limit.key, readLimit(limit)])),
    pools: pools.wanted,
    device_pools: devices.wanted,
    networks: networks.value,
    groups: groups.value,
    backup_targets: targets.value,
    backup_limits: countParams(counts) as BackupLimits,
  };
  const action = project ? editProject(project, wanted) : addProject(wanted);
  const incomplete =
    !wanted.name ||
    action.jobs.length === 0 ||
    [...limits, ...pools.limits, ...devices.limits].map(readLimit).includes(null) ||
    !areValid(counts);
  return (
    <ActionDialog
      action={allows_anonymous ? requiringAuthentication(action) : action}
      incomplete={incomplete || (allows_anonymous && !agrees.value)}
      onSuccess={() => navigate(href('projects', wanted.name))}
    >
      {allows_anonymous && (
        <Notice tone="warn">
          <CheckField
            label="Require authentication from now on"
            value={agrees}
            hint="Projects need this. API clients and monitoring that read without credentials will need a token."
          />
        </Notice>
      )}
      {!project && <TextField label="Name" value={name} param={['project_name', name_taken]} required />}
      <TextField label="Description" value={description} param="description" placeholder="Optional" />
      <p class="hint">These fields are the quota. Leave one empty for no limit.</p>
      <div class="field-row">{limits.filter(({ is_size }) => !is_size).map(limitField)}</div>
      <div class="field-row">{limits.filter(({ is_size }) => is_size).map(limitField)}</div>
      {pools.fields}
      {devices.fields}
      <NamesField
        label="Networks"
        value={networks}
        offered={useNames('network')}
        hint="Its instances can use only these."
      />
      <NamesField
        label="Node groups"
        value={groups}
        offered={useNames('group')}
        hint="Choose none to allow all."
      />
      <NamesField
        label="Backup targets"
        value={targets}
        offered={useTargets()}
        hint="Its members can back up only to these."
      />
      {targets.value.length > 0 && (
        <>
          <CountFields fields={counts} />
          <p class="hint">The project's administrators schedule and prune its backups within these limits.</p>
        </>
      )}
    </ActionDialog>
  );
}

export function AssignDialog({ instance }: { readonly instance: InstanceRow }) {
  const before = instance.project ?? '';
  const project = useSignal(before);
  return (
    <ActionDialog action={assignInstance(instance.name, project.value)} incomplete={project.value === before}>
      <SelectField label="Project" value={project} options={[no_project, ...useProjectNames()]} />
    </ActionDialog>
  );
}
