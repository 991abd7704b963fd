/** Builds the actions that pair, change and remove sites. A token never appears in a displayed command. */
import { type Action, changesOf, positional } from '../actions/action.ts';

export interface Pairing {
  readonly name: string;
  readonly new_key: boolean;
  /**
   * The backup target for the other site's recovery points. If it is empty, a new directory on the node that
   * answers is used.
   */
  readonly target: string;
  /**
   * The addresses at which the other site reaches this one. If the list is empty, the nodes' own addresses
   * are used.
   */
  readonly advertise: readonly string[];
}

export interface SiteSettings {
  readonly addresses: string[];
  readonly target: string;
  readonly disk_template: string | null;
  readonly networks: Readonly<Record<string, string>>;
  readonly bandwidth_mbit: number;
}

const argumentsOf = ({ name, new_key, target, advertise }: Pairing): readonly string[] => [
  ...(new_key ? ['--new-key'] : []),
  ...(target ? ['--target', target] : []),
  ...(advertise.length > 0 ? ['--advertise', advertise.join()] : []),
  ...positional(name),
];

const paramsOf = ({ name, new_key, target, advertise }: Pairing) => ({
  name,
  new_key,
  settings: target ? { target } : {},
  ...(advertise.length > 0 && { advertise: [...advertise] }),
});

export const addSite = (pairing: Pairing): Action => ({
  title: pairing.new_key ? `Pair ${pairing.name} again` : 'Add a site',
  verb: 'Create a token',
  text: `You get a token to enter at the other cluster.${pairing.new_key ? ' The old key stops working, so nothing is replicated until then.' : ''}`,
  commands: [['site', 'add', ...argumentsOf(pairing)]],
  jobs: [],
  call: { method: 'site.add', params: { ...paramsOf(pairing), expires_s: 3_600 } },
});

export const joinSite = (pairing: Pairing, token: string): Action => ({
  title: 'Join a site',
  verb: 'Join',
  text: 'This pairs the cluster with the one that has created the token.',
  commands: [['site', 'join', '--token-file', '-', ...argumentsOf(pairing)]],
  jobs: [],
  call: { method: 'site.join', params: { ...paramsOf(pairing), token } },
});

/** Returns the action that edits a site. It makes no call if nothing differs. */
export function editSite(name: string, before: SiteSettings, wanted: SiteSettings): Action {
  const changes = changesOf(before, wanted);
  const { addresses, target, disk_template, networks, bandwidth_mbit } = changes;
  const pairs = Object.keys({ ...before.networks, ...networks }).map(
    (theirs) => `${theirs}=${networks?.[theirs] ?? ''}`,
  );
  const options = [
    ...(addresses ? ['--address', addresses.join()] : []),
    ...(target ? ['--target', target] : []),
    ...(disk_template === undefined ? [] : ['-t', disk_template ?? 'default']),
    ...(networks ? ['--network', pairs.join()] : []),
    ...(bandwidth_mbit === undefined ? [] : ['--bandwidth', String(bandwidth_mbit)]),
  ];
  return {
    title: `Edit site ${name}`,
    verb: 'Save',
    commands: [['site', 'modify', ...options, name]],
    jobs: [],
    ...(options.length > 0 && { call: { method: 'site.set', params: { name, ...changes } } }),
  };
}

export const pauseSite = (name: string, paused: boolean): Action => ({
  title: `${paused ? 'Pause' : 'Resume'} the link to ${name}`,
  verb: paused ? 'Pause' : 'Resume',
  ...(paused && {
    text: 'Nothing is replicated in either direction, and neither site learns of a promotion at the other.',
  }),
  commands: [['site', 'modify', paused ? '--pause' : '--resume', name]],
  jobs: [],
  call: { method: 'site.set', params: { name, paused } },
});

export const removeSite = (name: string): Action => ({
  title: `Remove site ${name}`,
  verb: 'Remove',
  text: 'Its recovery points are kept as ordinary backups.',
  loses: [`The pairing with ${name}, and its replication rules`],
  confirm: name,
  commands: [['site', 'remove', name]],
  jobs: [],
  call: { method: 'site.remove', params: { name } },
});
