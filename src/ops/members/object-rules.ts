/**
 * Pure rules that check whether a project member may use the object that a parameter names. Where the opcode
 * accepts a UUID, the rule replaces the name with the UUID.
 */

import type { StateView } from '../../config/api.ts';
import { parseRule } from '../../config/firewall/rule.ts';
import type { Instance } from '../../config/model.ts';
import { normalizeName } from '../../config/validate.ts';
import { because } from '../../errors/error-info.ts';
import { findNamed, findNamedInstance } from '../engine/full-names.ts';
import { findGroup, findInstance, findNetwork } from '../opcodes/common/lookup.ts';
import { findDetached } from '../opcodes/disk/detached-disks.ts';
import { shorten } from '../params.ts';
import { OpError } from '../types.ts';
import { malformed, type Rule, reserved, type Scope, unavailable } from './scope.ts';
import { checkSiteRole } from './site-rules.ts';

const uuid_pattern = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

/** Resolves a name, a short name or a UUID as if only the visible instances existed. */
export function findVisibleInstance(
  state: StateView,
  typed: unknown,
  isVisible: (instance: Instance) => boolean,
): Instance | undefined {
  if (typeof typed !== 'string') return undefined;
  const word = normalizeName(typed);
  const exact = [typed, word].flatMap((ref) => findInstance(state, ref) ?? []).find(isVisible);
  return exact ?? findNamed(state.find('instances', `short ${word}`).filter(isVisible), word);
}

const findOwn = ({ state, project }: Scope, ref: unknown): Instance | undefined =>
  findVisibleInstance(state, ref, (instance) => instance.project === project.name);

export function needOwn(scope: Scope, ref: unknown = scope.op['instance_name']): Instance {
  const instance = findOwn(scope, ref);
  if (instance === undefined) throw unavailable('instance', ref);
  checkSiteRole(scope, instance);
  return instance;
}

export const ownInstance: Rule = (ref, scope) => needOwn(scope, ref ?? null).uuid;

/**
 * The rule for a parameter that names the instance of a backup. A name that is not one of the project's
 * instances is taken to be that of a removed instance. The job then finds only the backups that belong to the
 * project.
 */
export const backedUpInstance: Rule = (ref, scope) => {
  const own = findOwn(scope, ref);
  if (own !== undefined) return own.uuid;
  if (typeof ref === 'string' && !uuid_pattern.test(ref) && !scope.state.get('instances', ref)) return ref;
  throw unavailable('instance', ref);
};

/**
 * Returns whether a new name would make the short name of an existing instance ambiguous. Only instances
 * without a project are affected, because members resolve short names within their own projects.
 */
function makesAmbiguous(state: StateView, name: string): boolean {
  return [...name.matchAll(/\./g)].some(({ index }) => {
    const short = name.slice(0, index);
    const meant = findNamedInstance(state, short);
    return meant !== undefined && meant.project === undefined && meant.name !== short;
  });
}

const hostName = (name: string): string =>
  name
    .split('.')[0]!
    .replaceAll('_', '-')
    .replace(/^-+|-+$/g, '');

/**
 * Returns the instances in the project's DHCP networks whose names have the same first label as `name`. A
 * network's name server also answers for the first label alone, so it must be unique.
 */
function dnsNamesakes({ state, project }: Scope, name: string): readonly Instance[] {
  return project.networks
    .filter((uuid) => state.get('networks', uuid)?.dhcp)
    .flatMap((uuid) => state.find('instances', `network ${uuid}`))
    .filter((neighbor) => hostName(neighbor.name) === hostName(name));
}

export const newInstanceName: Rule = (typed, scope, what) => {
  const { state, project } = scope;
  if (typeof typed !== 'string' || typed.length > 255) throw malformed(what, 'the name of an instance');
  const name = normalizeName(typed);
  // These prefixes are reserved for temporary copies of an instance NAME: verify.NAME tests one of its
  // backups, and rehearsal.NAME tests its recovery at a second site.
  if (uuid_pattern.test(name) || /^(verify|rehearsal)\./.test(name))
    throw reserved(`the name ${shorten(name)}`);
  const holders = [
    findInstance(state, name) ?? [],
    state.find('instances', `short ${name}`),
    dnsNamesakes(scope, name),
  ].flat();
  if (holders.some((holder) => holder.project !== project.name) || makesAmbiguous(state, name))
    throw new OpError(
      'OpPrereqError',
      `the name ${shorten(name)} or its short form is taken; choose another name`,
      'already_exists',
    );
  return name;
};

export const ownDisk: Rule = (ref, { state, project }, what) => {
  const found = typeof ref === 'string' ? findDetached(state, ref) : [];
  const [disk, another] = found.filter(({ detached }) => detached?.project === project.name);
  if (disk === undefined) throw unavailable('detached disk', ref);
  if (another !== undefined) throw malformed(what, `a UUID, because several disks are named ${shorten(ref)}`);
  return disk.uuid;
};

function inCatalog(
  table: 'images' | 'security_groups' | 'backup_schedules',
  kind: string,
  allows_shared: boolean,
): Rule {
  return (name, { state, project }) => {
    const found = typeof name === 'string' ? state.get(table, name) : undefined;
    if (found && (found.project === project.name || (allows_shared && found.project === undefined)))
      return name;
    throw unavailable(kind, name);
  };
}

export const ownSchedule = inCatalog('backup_schedules', 'backup schedule', false);
export const ownImage = inCatalog('images', 'image', false);
export const usableImage = inCatalog('images', 'image', true);
export const ownSecurityGroup = inCatalog('security_groups', 'security group', false);
export const usableSecurityGroup = inCatalog('security_groups', 'security group', true);

function groupsOfRule(text: string): readonly string[] {
  try {
    return parseRule(text).groups;
  } catch (error) {
    throw new OpError(
      'ParameterError',
      `invalid rule ${shorten(text)}: ${(error as Error).message}`,
      'wrong_input',
      because('invalid-parameter', { parameter: 'rule', value: text.slice(0, 40) }),
    );
  }
}

export const firewallRule: Rule = (text, scope, what) => {
  if (typeof text !== 'string') throw malformed(what, 'a list of rules');
  for (const group of groupsOfRule(text))
    if (group !== scope.op['firewall_name']) usableSecurityGroup(group, scope, what);
  return text;
};

export const usableNetwork: Rule = (ref, { state, project }) => {
  const network = typeof ref === 'string' ? findNetwork(state, ref) : undefined;
  if (network && project.networks.includes(network.uuid)) return ref;
  throw unavailable('network', ref);
};

export const usableNodeGroup: Rule = (ref, { state, project }) => {
  const group = typeof ref === 'string' ? findGroup(state, ref) : undefined;
  if (group && (project.groups?.includes(group.uuid) ?? true)) return ref;
  throw unavailable('node group', ref);
};

export const usableTarget: Rule = (name, { project }) => {
  if (project.backup_targets.some((target) => target === name)) return name;
  throw unavailable('backup target', name);
};
