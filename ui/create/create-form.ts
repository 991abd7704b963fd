/** The state of the form for a new instance. */
import { signal } from '@preact/signals';
import { hasDisks } from '../../src/config/disk-templates.ts';
import { parseCount, parseGib, parseWords, sshKeysOf, sshKeysProblem } from '../instances/form-values.ts';
import type { NewInstance, SourceKind } from './create-action.ts';

/** No network can have this name. */
export const no_network = ' none';

export type Form = ReturnType<typeof newForm>;

export const newForm = (kind: SourceKind, source: string, template: string, tablet: boolean) => ({
  name: signal(''),
  kind: signal(kind),
  source: signal(source),
  vcpus: signal('1'),
  memory: signal('1'),
  disk: signal('10'),
  template: signal(template),
  node: signal(''),
  network: signal(''),
  ssh_keys: signal(''),
  tags: signal(''),
  tablet,
  start: signal(true),
});

export function nameProblem(name: string): string | null {
  if (/^([a-z0-9][a-z0-9._-]*)?$/i.test(name.trim())) return null;
  return 'Use letters, digits, hyphens and dots, as in a host name.';
}

/** Returns null while a value is missing or invalid. */
export function readForm(form: Form): NewInstance | null {
  const [name, kind, source] = [form.name.value.trim().toLowerCase(), form.kind.value, form.source.value];
  const template = form.template.value;
  const vcpus = parseCount(form.vcpus.value);
  const memory_mib = parseGib(form.memory.value);
  const disk_mib = template && !hasDisks(template) ? 0 : parseGib(form.disk.value);
  const keys = kind === 'image' ? form.ssh_keys.value : '';
  if (!name || !source || nameProblem(name) || sshKeysProblem(keys)) return null;
  if (vcpus === null || memory_mib === null || disk_mib === null) return null;
  return {
    ...{ name, kind, source, vcpus, memory_mib, disk_mib, template },
    node: form.node.value,
    network: form.network.value === no_network ? null : form.network.value,
    ssh_keys: sshKeysOf(keys),
    tags: parseWords(form.tags.value),
    tablet: form.tablet,
    start: form.start.value,
  };
}
