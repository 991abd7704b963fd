/**
 * Compares the objects, such as networks and projects, that the instances of a paired cluster (the other
 * site) need with those that this site has. It also builds the job operations (opcodes) that would copy them
 * here. This file does no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import { covers } from '../../../../config/backups/backup-coverage.ts';
import type { OpInput } from '../../../../config/model.ts';
import { type GatewayKey, gateway_keys } from '../../../../config/networks/network-schemas.ts';
import { quota_resources } from '../../../../config/projects/usage.ts';
import type { Site } from '../../../../config/sites/site.ts';
import { whyReserved } from '../../../../config/sites/site-target.ts';
import { sameData } from '../../../../config/store/canonical.ts';
import { clusterOf, findGroup } from '../../../../ops/opcodes/common/lookup.ts';
import { mappedNetwork } from '../../../../ops/opcodes/site/standby/project-nics.ts';
import { type CopyStep, type LocalDifference, type Needs, stages } from './compare-types.ts';
import { describeGroup, describeNetwork, describeSchedule } from './needs.ts';

type Settings = Readonly<Record<string, unknown>>;

interface Scene {
  readonly state: StateView;
  readonly site: Pick<Site, 'networks'>;
  readonly needs: Needs;
}

const step = (stage: keyof typeof stages, op: OpInput): CopyStep => ({ stage: stages[stage], op });

const prefixed = (prefix: string, settings: Settings): Settings =>
  Object.fromEntries(Object.entries(settings).map(([key, value]) => [`${prefix}${key}`, value]));

/** Compares an object's settings at both sites. Only the fields that `theirs` has are compared. */
function compared(
  kind: LocalDifference['kind'],
  name: string,
  ours: Settings | undefined,
  theirs: Settings,
): LocalDifference {
  const values = Object.entries(theirs)
    .map(([field, there]) => ({ field, here: ours?.[field] ?? null, there }))
    .filter(({ here, there }) => !sameData(here, there));
  return {
    kind,
    name,
    state: ours ? 'different' : 'missing',
    fields: values.map(({ field }) => field),
    values,
    copy: [],
    note: null,
  };
}

/**
 * Returns the steps that make the default routes of a private network match those at the other site.
 * `removed` lists the gateways whose route is currently turned off here.
 */
function routeSteps(theirs: Needs['networks'][number], removed: readonly GatewayKey[]): readonly CopyStep[] {
  const { name, overlay, no_route } = theirs;
  if (!overlay || no_route === undefined) return [];
  const changes = gateway_keys
    .filter((key) => no_route.includes(key) !== removed.includes(key))
    .map((key) => [key, no_route.includes(key) ? 'off' : (theirs[key] ?? 'none')]);
  const op = { OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: name, ...Object.fromEntries(changes) };
  return changes.length > 0 ? [step('rest', op)] : [];
}

/**
 * Compares a network. Reserved addresses are copied only to a new network, because they include the addresses
 * of each site's own hosts.
 */
function ofNetwork({ state, site, needs }: Scene, theirs: Needs['networks'][number]): LocalDifference | [] {
  const { name, overlay, reserved, services, no_route, ...addresses } = theirs;
  const stored = mappedNetwork(state, site, name);
  const ours = stored && describeNetwork(stored);
  const connected = state.list('groups').some(({ networks }) => stored && networks?.[stored.uuid]);
  const found = compared('network', name, ours && { ...ours, ...ours.services, connected }, {
    ...addresses,
    overlay,
    ...services,
    ...(overlay && no_route && { no_route }),
    ...(ours ? { connected: true } : { reserved }),
  });
  if (Object.hasOwn(site.networks, name)) {
    if (ours) return { ...found, note: `it is mapped to network ${ours.name}, which a copy leaves as it is` };
    const is_for_project = needs.projects.some(({ networks }) => networks.includes(name));
    return is_for_project
      ? {
          ...found,
          note: `it is mapped to ${site.networks[name]}, but a project needs a network and not a link`,
        }
      : [];
  }
  const note = connected || overlay ? null : "connect it to this site's link with skein network connect";
  if (ours === undefined) {
    const op = {
      OP_ID: 'OP_NETWORK_ADD',
      network_name: name,
      ...addresses,
      add_reserved_ips: reserved,
      ...prefixed('skein_', { overlay, ...services }),
    };
    return { ...found, note, copy: [step('network', op), ...routeSteps(theirs, [])] };
  }
  if (ours.network !== addresses.network || ours.overlay !== overlay)
    return {
      ...found,
      note: 'its prefix and its kind cannot change; replace it, or choose another with skein site modify --network',
    };
  const changes = found.values
    .filter(({ field }) => field !== 'connected' && field !== 'no_route')
    .map(({ field, there }) => [field in services ? `skein_${field}` : field, there ?? 'none']);
  const op = { OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: name, ...Object.fromEntries(changes) };
  // Changing a gateway turns its default route back on, so that route no longer counts as removed.
  const routes = routeSteps(theirs, ours.no_route?.filter((key) => !found.fields.includes(key)) ?? []);
  return { ...found, note, copy: [...(changes.length > 0 ? [step('network', op)] : []), ...routes] };
}

function ofGroup({ state }: Scene, { name, ...theirs }: Needs['groups'][number]): LocalDifference {
  const { project, allow, drop } = theirs;
  const stored = state.get('security_groups', name);
  const found = compared('security group', name, stored && describeGroup(stored), theirs);
  if (stored && found.fields.includes('project'))
    return { ...found, note: 'the group with this name has another owner here; remove it, and copy again' };
  const set = step(project ? 'rules' : 'shared_rules', {
    OP_ID: 'OP_FIREWALL_SET_PARAMS',
    firewall_name: name,
    allow,
    drop,
  });
  if (stored) return { ...found, copy: [set] };
  const add = (rules: Settings): CopyStep =>
    step(project ? 'group' : 'shared_group', {
      OP_ID: 'OP_FIREWALL_ADD',
      firewall_name: name,
      project,
      ...rules,
    });
  // Security groups may refer to each other, so such a group is created first and gets its rules later. A NIC
  // that already names the missing group is subject to it as soon as it exists, so the group drops all
  // traffic until it has its rules.
  const names_groups = [...allow, ...drop].some((rule) => rule.includes('group:'));
  return {
    ...found,
    copy: names_groups ? [add({ drop: ['in any', 'out any'] }), set] : [add({ allow, drop })],
  };
}

/**
 * Compares a project. A copy only adds networks to a project, and keeps those that the project already has
 * here.
 */
function ofProject(
  { state, site }: Scene,
  { name, quota, networks: needed }: Needs['projects'][number],
): LocalDifference {
  const stored = state.get('projects', name);
  const present = stored?.networks.flatMap((uuid) => state.get('networks', uuid)?.name ?? []) ?? [];
  const mapped = needed.flatMap((theirs) =>
    Object.hasOwn(site.networks, theirs) ? (mappedNetwork(state, site, theirs)?.name ?? []) : theirs,
  );
  const networks = [...new Set([...present, ...mapped])];
  const found = compared('project', name, stored && { quota: stored.quota, networks: present }, {
    quota,
    networks,
  });
  if (!clusterOf(state).require_authentication)
    return { ...found, note: 'projects need skein cluster modify --require-authentication yes' };
  const limits = Object.fromEntries(quota_resources.map((resource) => [resource, quota[resource] ?? null]));
  const set = step('rest', { OP_ID: 'OP_PROJECT_SET_PARAMS', project_name: name, quota: limits, networks });
  return {
    ...found,
    copy: stored ? [set] : [step('project', { OP_ID: 'OP_PROJECT_ADD', project_name: name, quota }), set],
  };
}

/**
 * Returns whether the schedule would create and prune backups of this site's own instances or configuration.
 */
function affectsThisSite(state: StateView, schedule: Needs['schedules'][number]): boolean {
  const groups = schedule.groups.map((name) => findGroup(state, name)?.uuid ?? name);
  return (
    Boolean(state.get('backup_targets', schedule.target)?.config_backup) ||
    state
      .list('instances')
      .some((instance) => covers(state, { ...schedule, groups, due: 0, period_s: 1 }, instance))
  );
}

/**
 * Compares a backup schedule. An existing schedule keeps its target. A copy never applies the other site's
 * retention rules to the backups of instances that run here.
 */
function ofSchedule({ state }: Scene, theirs: Needs['schedules'][number]): LocalDifference {
  const { name, target: their_target, ...settings } = theirs;
  const { cron, keep, ...rest } = settings;
  const stored = state.get('backup_schedules', name);
  const ours = stored && describeSchedule(state, stored);
  const target = ours?.target ?? their_target;
  const found = compared('backup schedule', name, ours, { target, ...settings });
  if (!state.get('backup_targets', target) || whyReserved(state.list('sites'), target))
    return { ...found, note: `it needs a target ${target} for backups; see skein backup target add` };
  const lacking = rest.groups.find((group) => !findGroup(state, group));
  if (lacking !== undefined) return { ...found, note: `it needs a node group ${lacking}` };
  const params = {
    schedule_name: name,
    target,
    at: cron,
    ...rest,
    ...prefixed('keep_', keep),
    all: rest.tags.length + rest.groups.length === 0,
  };
  const affects =
    affectsThisSite(state, { ...theirs, target }) || (ours !== undefined && affectsThisSite(state, ours));
  const why = "it also concerns this site's own backups";
  if (ours === undefined)
    return {
      ...found,
      copy: [step('rest', { OP_ID: 'OP_BACKUP_SCHEDULE_ADD', ...params, paused: affects || rest.paused })],
      note: affects ? `${why}, so its copy is paused` : null,
    };
  if (affects) return { ...found, note: `${why}; change or resume it with skein backup schedule` };
  return { ...found, copy: [step('rest', { OP_ID: 'OP_BACKUP_SCHEDULE_SET_PARAMS', ...params })] };
}

export function differencesFrom(
  state: StateView,
  site: Scene['site'],
  needs: Needs,
): readonly LocalDifference[] {
  const scene = { state, site, needs };
  return [
    ...needs.networks.flatMap((each) => ofNetwork(scene, each)),
    ...needs.groups.map((each) => ofGroup(scene, each)),
    ...needs.projects.map((each) => ofProject(scene, each)),
    ...needs.schedules.map((each) => ofSchedule(scene, each)),
  ].filter(({ fields }) => fields.length > 0);
}
