/**
 * Feature levels: how hosts of two versions can be one cluster while it is upgraded, host by host. An entry of the log
 * must do the same on every replica, so what came with a level is refused by all of them until the cluster is at that
 * level (`feature_level`). It is raised when everybody knows the higher one; an agent that does not takes no part from
 * then on. It is lowered when nothing of it is left in the state.
 *
 * Whoever adds a command, or a field that replicas act on, after a release: a new level, and its row in each table here.
 */

import { namesConsole } from './access/api-token.ts';
import { cluster_parameter_list } from './cluster/cluster-parameters.ts';
import type { Command } from './commands.ts';
import { templateOf } from './disk-templates.ts';
import { setsLimits } from './disks/disk-limits.ts';
import { failover_history_level } from './ha/failovers.ts';
import { wantsCommonCpu } from './hypervisors/common-cpu.ts';
import { hypervisorTraits } from './hypervisors/index.ts';
import type { Cluster, Instance, TableName } from './model.ts';
import { namesRates } from './networks/nic-rates.ts';
import { hasLinkLocalGateway } from './networks/pool.ts';
import { setsBallooning } from './nodes/balloon-parameters.ts';
import type { Draft } from './store/draft.ts';
import { refuse } from './store/refused.ts';

export interface KnownLevels {
  readonly oldest: number;
  readonly newest: number;
}

/** Of agents that do not say. */
export const first_level: KnownLevels = { oldest: 1, newest: 1 };

/** What this version can be part of. */
export const known_levels: KnownLevels = { oldest: 1, newest: 4 };

/** A command, or what a field of one asks for. */
type Feature =
  | Command['type']
  | 'a detached disk'
  | 'a forthcoming instance'
  | 'a custom API certificate'
  | 'an underscore in an instance name'
  | 'a link-local IPv6 gateway'
  | 'converting a running instance'
  | 'a lease renewal without a report'
  | 'a kept replica'
  | 'moving local snapshots'
  | 'syncing a stopped instance'
  | 'a state disk'
  | 'the former names of an instance'
  | 'the original UUID of an instance'
  | 'a sparse mesh'
  | 'adaptive timing'
  | 'a packed list of locks'
  | 'a snapshot that is known to be of one instant'
  | 'a disk with its own parameters';

/** What the first level did not have. */
const since: { readonly [type in Feature]?: number } = {
  'network-add': 2,
  'network-set': 2,
  'network-remove': 2,
  'network-connect': 2,
  'network-disconnect': 2,
  'api-token-add': 2,
  'api-token-remove': 2,
  'nodes-noted': 2,
  'jobs-wait': 2,
  'job-unlock': 2,
  'disk-remove': 2,
  'a detached disk': 2,
  'a forthcoming instance': 2,
  'a custom API certificate': 2,
  'user-add': 3,
  'user-set': 3,
  'user-remove': 3,
  'session-add': 3,
  'session-remove': 3,
  'node-cpus': 3,
  'node-ballooned': 3,
  'alert-target-add': 3,
  'alert-target-remove': 3,
  'alerts-change': 3,
  'alerts-delivered': 3,
  'devices-retire': 3,
  'devices-release': 3,
  'instance-overwrite': 3,
  'backup-target-add': 3,
  'backup-target-remove': 3,
  'backup-schedule-put': 3,
  'backup-schedule-remove': 3,
  'backup-schedule-due': 3,
  'backup-succeeded': 3,
  'backup-failed': 3,
  'snapshot-add': 3,
  'snapshot-ready': 3,
  'snapshot-copy': 3,
  'snapshot-remove': 3,
  'image-add': 3,
  'image-remove': 3,
  'an underscore in an instance name': 3,
  'a link-local IPv6 gateway': 3,
  'converting a running instance': 3,
  'a disk with its own parameters': 3,
  'a state disk': 3,
  'a sparse mesh': 3,
  'adaptive timing': 3,
  'a lease renewal without a report': 3,
  'a packed list of locks': 3,
  'backup-target-set': 4,
  'the former names of an instance': 4,
  'the original UUID of an instance': 4,
  'a snapshot that is known to be of one instant': 4,
  'a kept replica': 4,
  'moving local snapshots': 4,
  'syncing a stopped instance': 4,
};

/** Tables that are empty below a level, or have no object with that field. */
const tables_since: readonly (readonly [table: TableName, level: number, what: string, field?: string])[] = [
  ['networks', 2, 'networks'],
  ['alert_targets', 3, 'alert targets'],
  ['api_tokens', 2, 'API tokens'],
  ['backup_schedules', 3, 'backup schedules'],
  ['backup_targets', 3, 'backup targets'],
  ['users', 3, 'users'],
  ['images', 3, 'images'],
  ['disks', 2, 'detached disks', 'detached'],
  ['instances', 2, 'forthcoming instances', 'forthcoming'],
  ['cluster', 2, 'custom API certificates (renew-crypto --rapi-certificate)', 'rapi_pem'],
  ['instances', 3, 'disk or NIC changes that wait for the next start of their instance', 'retired'],
  ['snapshots', 3, 'snapshots'],
  ['instances', 3, 'instances with an unfinished rollback or restore', 'overwritten_by'],
  ['disks', 3, 'disks with their own parameters', 'params'],
  ['disks', 3, 'state disks for UEFI variables or a TPM', 'role'],
];

/** The state belongs to a cluster that this version cannot be part of. */
export class UnknownLevel extends Error {
  /** No snapshot or image is at fault. */
  readonly code = 'unknown-level';
  constructor(level: number, { oldest, newest }: KnownLevels) {
    const known = oldest === newest ? `${newest}` : `${oldest} to ${newest}`;
    const cure =
      level > newest ? 'install a newer version on this host' : 'reinstall the previous version on this host';
    super(`the cluster is at feature level ${level}, but this version supports ${known}; ${cure}`);
    this.name = 'UnknownLevel';
  }
}

/** @throws UnknownLevel */
export function needKnownLevel(level: number | undefined, known: KnownLevels = known_levels): void {
  if (level !== undefined && (level > known.newest || level < known.oldest))
    throw new UnknownLevel(level, known);
}

/** Refuses a command that the cluster's level does not have yet. */
export function checkLevel(type: Feature, level: number): void {
  requireLevel(type, since[type] ?? 1, level);
}

/** Refuses `what` if the cluster's level is below the one that it needs. */
export function requireLevel(what: string, needed: number, level: number): void {
  if (needed <= level) return;
  refuse(
    'invalid',
    `${what} needs feature level ${needed}, but the cluster is at level ${level}; run skein cluster upgrade`,
  );
}

/** Refuses a cluster that has a disk template enabled which its feature level does not have. */
export function checkTemplateLevels(
  cluster: Pick<Cluster, 'enabled_disk_templates' | 'feature_level'>,
): void {
  for (const template of cluster.enabled_disk_templates) {
    const { level } = templateOf(template);
    if (level > cluster.feature_level)
      refuse(
        'invalid',
        `disk template ${template} needs feature level ${level}, not ${cluster.feature_level}`,
      );
  }
}

type Requirement = readonly [what: string, level: number];

function hypervisorRequirements({ hypervisor, hvparams }: HypervisorUse): readonly Requirement[] {
  const { level = 1, params = {} } = hypervisorTraits(hypervisor) ?? {};
  const names = Object.keys(hvparams).filter((name) => Object.hasOwn(params, name));
  return [
    [`hypervisor ${hypervisor}`, level],
    ...names.map((name): Requirement => [`hypervisor parameter ${name}`, params[name]?.level ?? 1]),
  ];
}

type HypervisorUse = Pick<Instance, 'hypervisor' | 'hvparams'>;

/** The enabled hypervisors, and every set of hypervisor parameters that instances inherit. */
export function hypervisorUses(
  cluster: Pick<Cluster, 'enabled_hypervisors' | 'hvparams' | 'os_hvp'>,
): readonly HypervisorUse[] {
  const layers = [cluster.hvparams, ...Object.values(cluster.os_hvp)];
  return cluster.enabled_hypervisors.flatMap((hypervisor) =>
    layers.map((layer) => ({ hypervisor, hvparams: layer[hypervisor] ?? {} })),
  );
}

/** Refuses hypervisors and hypervisor parameters that the feature level does not have. */
export function checkHypervisorLevels(uses: readonly HypervisorUse[], level: number): void {
  for (const [what, needed] of uses.flatMap(hypervisorRequirements)) requireLevel(what, needed, level);
}

/** Refuses rate limits among these sets of NIC parameters if the feature level does not have them. */
export function checkRateLevel(sets: readonly { readonly nicparams: object }[], level: number): void {
  if (sets.some(({ nicparams }) => namesRates(nicparams))) requireLevel('a rate limit of a NIC', 3, level);
}

function allNicParams(draft: Draft): readonly object[] {
  const nics = [...draft.values('instances')].flatMap((instance) => instance.nics);
  const connections = [...draft.values('groups')].flatMap(({ networks = {} }) => Object.values(networks));
  return [...[draft.cluster(), ...nics].map(({ nicparams }) => nicparams), ...connections];
}

/** Refuses a level below which something in the state does not exist. */
export function checkLowerLevel(draft: Draft, level: number): void {
  const refuseFor = (what: string): never =>
    refuse('in-use', `feature level ${level} does not support ${what}; change them first`);
  for (const { mirror } of level < 4 ? draft.values('disks') : [])
    if (mirror?.kept)
      refuse(
        'in-use',
        `feature level ${level} does not support kept replicas; wait until their successors are in sync`,
      );
  if (level < 3) {
    for (const { name } of draft.values('instances'))
      if (name.includes('_')) refuseFor('underscores in instance names');
    for (const { rights } of draft.values('api_tokens'))
      if (namesConsole(rights)) refuseFor('API tokens with the right instance:console');
    for (const network of draft.values('networks'))
      if (hasLinkLocalGateway(network)) refuseFor('link-local IPv6 gateways');
    for (const { diskparams } of [draft.cluster(), ...draft.values('groups')])
      if (setsLimits(diskparams)) refuseFor('I/O limits in disk parameters');
    for (const { ndparams } of [draft.cluster(), ...draft.values('groups'), ...draft.values('nodes')])
      if (setsBallooning(ndparams)) refuseFor('the node parameters auto_balloon and balloon_reserve');
    if (allNicParams(draft).some(namesRates)) refuseFor('the NIC parameters rate_in and rate_out');
    for (const { tags } of draft.values('groups'))
      if (tags.some((tag) => /^skein:(cpu|memory|numa):exclusive$/.test(tag)))
        refuseFor('tags for exclusive resources on node groups');
  }
  const uses = [...hypervisorUses(draft.cluster()), ...draft.values('instances')];
  // Older releases store this value like any other, so only a cluster that is at level 3 may refuse it.
  const loses_cpus = levelHas(draft.cluster().feature_level, 'node-cpus') && !levelHas(level, 'node-cpus');
  if (loses_cpus && uses.some(({ hvparams }) => wantsCommonCpu(hvparams)))
    refuse('in-use', `feature level ${level} does not support cpu_type=common; change it first`);
  for (const [what, needed] of uses.flatMap(hypervisorRequirements))
    if (level < needed) refuse('in-use', `feature level ${level} does not support ${what}; remove it first`);
  for (const [name, { level: needed = 1 }] of cluster_parameter_list) {
    if (needed > 1 && level < needed && name in draft.cluster())
      refuse(
        'in-use',
        `feature level ${level} does not support the cluster parameter ${name}; reset it first`,
      );
  }
  for (const [table, needed, what, field] of tables_since) {
    if (level >= needed) continue;
    for (const object of draft.values(table))
      if (field === undefined || field in object)
        refuse('in-use', `feature level ${level} does not support ${what}; remove them first`);
  }
}

/** Whether a cluster at this level takes the command. */
export function levelHas(level: number, type: Feature): boolean {
  return (since[type] ?? 1) <= level;
}

/** Drops what a lower level does not know, and nobody could be asked to remove. */
export function forgetAbove(draft: Draft, level: number): void {
  if (!levelHas(level, 'a snapshot that is known to be of one instant'))
    for (const { one_instant, ...snapshot } of [...draft.values('snapshots')])
      if (one_instant) draft.put('snapshots', snapshot.uuid, snapshot);
  for (const disk of levelHas(level, 'syncing a stopped instance') ? [] : [...draft.values('disks')]) {
    if (disk.mirror?.activated === undefined) continue;
    const { activated: _unknown, ...mirror } = disk.mirror;
    draft.put('disks', disk.uuid, { ...disk, mirror });
  }
  if (level < failover_history_level)
    for (const key of draft.keysUnder('failovers', '')) draft.delete('failovers', key);
  if (!levelHas(level, 'the original UUID of an instance'))
    for (const { original_uuid, former_names, ...instance } of [...draft.values('instances')])
      if (original_uuid || former_names) draft.put('instances', instance.uuid, instance);
  if (!levelHas(level, 'session-add'))
    for (const { id } of [...draft.values('sessions')]) draft.delete('sessions', id);
  for (const { cpu_support, ...node } of [...draft.values('nodes')])
    if (cpu_support && !levelHas(level, 'node-cpus')) draft.put('nodes', node.uuid, node);
  if (!levelHas(level, 'node-ballooned'))
    for (const { ballooned, ...node } of [...draft.values('nodes')])
      if (ballooned) draft.put('nodes', node.uuid, node);
  if (levelHas(level, 'nodes-noted')) return;
  for (const { noted, ...node } of [...draft.values('nodes')]) if (noted) draft.put('nodes', node.uuid, node);
}
