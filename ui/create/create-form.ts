/** The state of the form for a new instance. */
import { signal } from '@preact/signals';
import { hasDisks, isReplicated } from '../../src/config/disk-templates.ts';
import { windows_hvparams } from '../../src/config/hypervisors/windows-guest.ts';
import type { InstanceChoices } from '../../src/node/services/api/choice-types.ts';
import { parseSize, sizeText } from '../actions/sizes.ts';
import { operates } from '../api/session.ts';
import { parseCount, parseWords, sshKeysOf } from '../instances/form-values.ts';
import { userDataOf } from '../instances/settings/cloud-init.ts';
import { keysProblem, newCloudInitForm, secretsProblem } from '../instances/settings/cloud-init-fields.tsx';
import { newFilterForm, readFilter } from '../instances/settings/filter-fields.tsx';
import { type Machine, machineChanges, machineOf } from '../instances/settings/machine.ts';
import { newMachineForm, readMachine } from '../instances/settings/machine-fields.tsx';
import { nameProblem, readName } from '../instances/settings/name-field.tsx';
import type { NewInstance, SourceKind } from './create-action.ts';

/** The value for "no network". It begins with a space, so no real network can have this name. */
export const no_network = ' none';

export type Form = ReturnType<typeof newForm>;

export interface SectionProps {
  readonly form: Form;
  readonly choices: InstanceChoices;
  /** Empty for no project. */
  readonly project: string;
}

export const newForm = (kind: SourceKind, source: string, choices: InstanceChoices) => ({
  name: signal(''),
  description: signal(''),
  kind: signal(kind),
  source: signal(source),
  vcpus: signal(choices.defaults ? String(choices.defaults.vcpus) : ''),
  memory: signal(choices.defaults ? sizeText(choices.defaults.memory_mib) : ''),
  disk: signal(choices.defaults ? sizeText(choices.defaults.disk_mib) : ''),
  template: signal(''),
  pool: signal(''),
  node: signal(''),
  secondary: signal(''),
  network: signal(choices.defaults?.network ?? ''),
  ip: signal(''),
  filter: newFilterForm(),
  device_pool: signal(''),
  device_count: signal('1'),
  cloud_init: newCloudInitForm(),
  machine: newMachineForm(machineOf(choices.boot)),
  tags: signal(''),
  start: signal(true),
  ignores_policy: signal(false),
});

/**
 * Whether the user may set the machine options. They are KVM parameters, and hypervisor parameters need
 * `cluster:modify` or a role.
 */
export const maySetMachine = ({ choices: { hypervisor }, project }: SectionProps): boolean =>
  hypervisor === 'kvm' && operates(project);

/** Returns the machine settings that the chosen guest type has by default. */
export const defaultMachine = ({ form, choices }: SectionProps): Machine =>
  machineOf({ ...choices.boot, ...(form.machine.guest.value === 'windows' && windows_hvparams) });

/** Returns null while a value is missing or invalid. */
export function readForm(props: SectionProps): NewInstance | null {
  const draft = readDraft(props);
  return draft?.node && isReplicated(draft.template) && !draft.secondary ? null : draft;
}

/** Like {@link readForm}, but the secondary node may still be missing. */
export function readDraft(props: SectionProps): NewInstance | null {
  const { form, project } = props;
  const { cloud_init } = form;
  const [name, kind, source] = [readName(form.name), form.kind.value, form.source.value];
  const [template, node] = [form.template.value, form.node.value];
  if (!name || !source || !template || nameProblem(name)) return null;
  if (kind === 'image' && (keysProblem(cloud_init) || secretsProblem(cloud_init))) return null;
  const vcpus = parseCount(form.vcpus.value);
  const memory_mib = parseSize(form.memory.value);
  const disk_mib = hasDisks(template) ? parseSize(form.disk.value) : 0;
  const pool = form.device_pool.value;
  const count = pool ? parseCount(form.device_count.value) : 0;
  if (vcpus === null || memory_mib === null || disk_mib === null || count === null) return null;
  return {
    name,
    project,
    kind,
    source,
    vcpus,
    memory_mib,
    disk_mib,
    template,
    pool: form.pool.value,
    node,
    description: form.description.value.trim(),
    secondary: node && isReplicated(template) ? form.secondary.value : '',
    network: form.network.value === no_network ? null : form.network.value,
    ip: parseWords(form.ip.value).join('+'),
    filter: readFilter(form.filter),
    ...(pool && { device: { pool, count } }),
    ssh_keys: sshKeysOf(cloud_init.ssh_keys.value),
    dns: parseWords(cloud_init.dns.value).join(),
    user_data: userDataOf(cloud_init.user_data.value, cloud_init.password.value),
    windows: form.machine.guest.value === 'windows',
    machine: machineChanges(defaultMachine(props), readMachine(form.machine)),
    tags: parseWords(form.tags.value),
    tablet: maySetMachine(props),
    start: form.start.value,
    ignores_policy: form.ignores_policy.value,
  };
}
