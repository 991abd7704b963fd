/**
 * Restores users, realms (LDAP or OpenID Connect login sources), projects and API tokens from a configuration
 * backup.
 */

import type { Command } from '../../../../../config/commands.ts';
import { cluster_key } from '../../../../../config/keys.ts';
import { parseMember } from '../../../../../config/projects/lookup.ts';
import { configuredPools } from '../../../../../config/storage/pools.ts';
import type { Tables } from '../../../../../config/tables.ts';
import {
  type Context,
  type Decision,
  existing,
  groupOf,
  type Item,
  isRestored,
  lacks,
  targetOf,
  withoutStamps,
} from './item.ts';

export function* users({ saved, state, time }: Context): Iterable<Item> {
  for (const user of saved.users) {
    const commands: Command[] = [{ type: 'user-add', time, user }];
    yield ['user', user.name, existing(state.get('users', user.name), user.uuid) ?? { commands }];
  }
}

export function* realms({ saved, state, time }: Context): Iterable<Item> {
  for (const { grants, ...realm } of saved.realms) {
    const { name, uuid } = realm;
    const commands: Command[] = [
      { type: 'realm-add', time, realm },
      ...grants.map((grant): Command => ({ type: 'realm-grant', time, name, ...grant })),
    ];
    yield ['realm', name, existing(state.get('realms', name), uuid) ?? { commands }];
  }
}

function isRestoredMember(context: Context, member: string): boolean {
  const parsed = parseMember(member);
  if (parsed === null) return false;
  return parsed.kind === 'user'
    ? isRestored(context, 'users', parsed.name)
    : isRestored(context, 'realms', parsed.realm);
}

/**
 * Restores a project without its quota reservations (`holds`), which belonged to jobs of the lost cluster.
 */
function addProject(context: Context, saved_project: Tables['projects']): Decision {
  const { holds: _ended, pools = {}, device_pools = {}, ...old } = saved_project;
  const { saved, state, time } = context;
  const missing: string[] = [];
  const drop = (what: string): [] => {
    missing.push(what);
    return [];
  };
  const nameOf = (table: 'groups' | 'networks', uuid: string) =>
    saved[table].find((each) => each.uuid === uuid)?.name;
  const known = configuredPools(state.get('cluster', cluster_key)!).map(({ name }) => name);
  const granted = Object.entries(pools).flatMap((grant) =>
    known.includes(grant[0]) ? [grant] : drop(`storage pool ${grant[0]}`),
  );
  const devices = Object.entries(device_pools).flatMap((grant) =>
    state.get('device_pools', grant[0]) ? [grant] : drop(`device pool ${grant[0]}`),
  );
  const project = {
    ...withoutStamps(old),
    ...(granted.length > 0 && { pools: Object.fromEntries(granted) }),
    ...(devices.length > 0 && { device_pools: Object.fromEntries(devices) }),
    networks: old.networks.flatMap(
      (uuid) => state.get('networks', uuid)?.uuid ?? drop(`network ${nameOf('networks', uuid)}`),
    ),
    groups:
      old.groups?.flatMap(
        (uuid) => groupOf(context, uuid)?.uuid ?? drop(`node group ${nameOf('groups', uuid)}`),
      ) ?? null,
    backup_targets: old.backup_targets.flatMap(
      (name) => targetOf(context, name) ?? drop(`backup target ${name}`),
    ),
    grants: old.grants.flatMap((grant) =>
      isRestoredMember(context, grant.member) ? grant : drop(`the role ${grant.role} of ${grant.member}`),
    ),
  };
  if (project.groups?.length === 0) return lacks('a node group');
  return {
    commands: [{ type: 'project-add', time, project }],
    note: missing.length > 0 ? `it lacks ${missing.join(', ')}` : '',
  };
}

export function* projects(context: Context): Iterable<Item> {
  for (const project of context.saved.projects) {
    const found = context.state.get('projects', project.name);
    yield ['project', project.name, existing(found, project.uuid) ?? addProject(context, project)];
  }
}

function addToken(context: Context, old: Tables['api_tokens']): Decision {
  const { time, state } = context;
  const { owner, maker, project, role, rights, ...token } = old;
  if (token.expires !== null && token.expires <= time) return { note: 'it has expired' };
  if (owner !== undefined && !state.get('external_users', owner))
    return { note: 'the user of a realm who created it must log in first' };
  if (maker !== undefined && !isRestored(context, 'users', maker)) return lacks(`user ${maker}`);
  const common = { time, ...(owner && { owner }) };
  if (project === undefined || role === undefined)
    return { commands: [{ type: 'api-token-add', ...common, token: { ...token, rights } }] };
  if (!isRestored(context, 'projects', project)) return lacks(`project ${project}`);
  return {
    commands: [
      { type: 'project-token-add', ...common, token: { ...token, project, role }, ...(maker && { maker }) },
    ],
  };
}

export function* tokens(context: Context): Iterable<Item> {
  for (const token of context.saved.api_tokens) {
    const found = context.state.get('api_tokens', token.name);
    yield ['token', token.name, existing(found, token.uuid) ?? addToken(context, token)];
  }
}
