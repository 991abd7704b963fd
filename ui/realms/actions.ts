/** Builds the actions for realms. No displayed command contains a secret, because `skein` prompts for it. */
import { expandPresets } from '../../src/config/access/api-token.ts';
import type { Action } from '../actions/action.ts';
import { positional } from '../actions/action.ts';
import { optionsOf } from '../backups/command-options.ts';

export const realms_url = '/skein/v1/realms';

export interface RealmChanges {
  readonly preset?: string;
  readonly settings: Readonly<Record<string, string>>;
  readonly secret?: string;
  readonly ca?: string;
  readonly valid_s?: number;
}

const realmOptions = ({ preset, settings, secret, ca, valid_s }: RealmChanges): readonly string[] =>
  optionsOf({
    ...(preset && { preset }),
    ...settings,
    ...(secret && { secret_file: '-' }),
    ...(ca !== undefined && { ca_file: ca ? 'ca.pem' : '/dev/null' }),
    ...(valid_s !== undefined && { valid_for: valid_s }),
  });

export const addRealm = (name: string, changes: RealmChanges): Action => ({
  title: 'Add a realm',
  verb: 'Add',
  text: 'Its users can log in once one of their groups has rights, or a role in a project.',
  jobs: [],
  commands: [['realm', 'add', ...realmOptions(changes), ...positional(name)]],
  requests: [{ method: 'POST', url: realms_url, body: { name, ...changes } }],
});

export const changeRealm = (name: string, changes: RealmChanges): Action => ({
  title: `Edit ${name}`,
  verb: 'Save',
  jobs: [],
  commands: [['realm', 'modify', ...realmOptions(changes), name]],
  requests: [{ method: 'PUT', url: `${realms_url}/${name}`, body: changes }],
});

export const removeRealm = (name: string): Action => ({
  title: `Remove ${name}`,
  verb: 'Remove',
  loses: [
    `The realm ${name}, with the rights and roles of its groups`,
    'The sessions and tokens of its users',
  ],
  confirm: name,
  jobs: [],
  commands: [['realm', 'remove', name]],
  requests: [{ method: 'DELETE', url: `${realms_url}/${name}` }],
});

/** It grants before it revokes, because a moment without a right would remove the tokens that need it. */
export function setGroupRights(
  name: string,
  group: string,
  before: readonly string[],
  wanted: readonly string[],
): Action {
  const after = expandPresets(wanted);
  const steps = Object.entries({
    grant: after.filter((right) => !before.includes(right)),
    revoke: before.filter((right) => !after.includes(right)),
  }).filter(([, rights]) => rights.length > 0);
  return {
    title: before.length > 0 ? `Change the rights of ${group}` : `Give rights to a group of ${name}`,
    verb: 'Save',
    ...(before.length > 0 && { text: 'Tokens that need a right which their owner loses are removed.' }),
    jobs: [],
    commands: steps.map(([verb, rights]) => ['realm', verb, ...positional(name, group, ...rights)]),
    requests: steps.map(([verb, rights]) => ({
      method: 'POST',
      url: `${realms_url}/${name}/${verb}`,
      body: { group, rights },
    })),
  };
}
