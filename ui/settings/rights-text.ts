/** Describes rights and roles in the wording of the web interface. */
import { expandPresets, type RightKind, type RightVerb } from '../../src/config/access/api-token.ts';

export const roles = [
  {
    id: 'read-only',
    label: 'Read-only',
    hint: 'This role can see everything except secrets, and can change nothing.',
  },
  {
    id: 'operator',
    label: 'Operator',
    hint: 'This role can see everything except secrets, and manages all instances.',
  },
  { id: 'admin', label: 'Administrator', hint: 'This role is as powerful as root on the hosts.' },
] as const;

export type Kind = RightKind | '*';
export type Verb = RightVerb | '*';

export const kind_labels: Readonly<Record<Kind, string>> = {
  instance: 'Instances',
  node: 'Nodes',
  group: 'Node groups',
  network: 'Networks',
  job: 'Jobs',
  cluster: 'Cluster',
  '*': 'All objects',
};

export const verb_labels: Readonly<Record<Verb, string>> = {
  '*': 'All actions',
  read: 'View',
  create: 'Create',
  modify: 'Modify',
  remove: 'Remove',
  tag: 'Tag',
  power: 'Power on and off',
  move: 'Migrate',
  export: 'Back up and export',
  console: 'Open consoles',
  use: 'Attach NICs',
  cancel: 'Cancel',
};

export function parseRight(right: string): { kind: Kind; verbs: readonly Verb[]; name: string } {
  const [kind, verbs = '', name = ''] = right.split(':');
  return { kind: kind as Kind, verbs: verbs.split(',') as Verb[], name };
}

export const roleOf = (rights: readonly string[]): (typeof roles)[number] | undefined =>
  roles.find(({ id }) => expandPresets([id]).sort().join(' ') === rights.toSorted().join(' '));

function rightText(right: string): string {
  const { kind, verbs, name } = parseRight(right);
  const actions = verbs.map((verb) =>
    (verb_labels[verb] ?? verb).replace(/^./, (first) => first.toLowerCase()),
  );
  return `${kind_labels[kind] ?? kind}${name && ` named ${name}`}: ${actions.join(', ')}`;
}

export const rightsText = (rights: readonly string[]): string =>
  roleOf(rights)?.label ?? (rights.map(rightText).join('; ') || 'Only roles in projects');
