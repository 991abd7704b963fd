/**
 * Commands on the cluster as a whole: its birth, its parameters, its end.
 */

import { checkShape } from '../command-schemas.ts';
import type { Command } from '../commands.ts';
import { templateOf } from '../disk-templates.ts';
import { detachedInTheWay } from '../disks/apply-detached.ts';
import { checkDrbdEnabled } from '../disks/apply-drbd.ts';
import { cluster_key, meta_key } from '../keys.ts';
import {
  checkHypervisorLevels,
  checkLevel,
  checkLowerLevel,
  checkRateLevel,
  checkTemplateLevels,
  forgetAbove,
  hypervisorUses,
  requireLevel,
} from '../levels.ts';
import type { Cluster, NodeGroup } from '../model.ts';
import { checkBalloonLevel } from '../nodes/apply-ballooning.ts';
import { cluster as clusterShape } from '../object-schemas.ts';
import { withoutMemoryAlias } from '../params.ts';
import { sameData } from '../store/canonical.ts';
import { type Draft, table_names, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { cluster_parameter_list } from './cluster-parameters.ts';
import { checkIPolicy, fillIPolicy } from './ipolicy.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

/** Cluster, first group and first node at once. Value: the cluster's uuid. */
export function applyClusterInit(draft: Draft, command: Of<'cluster-init'>): string {
  const { cluster, group, node, time } = command;
  const present = draft.get('cluster', cluster_key);
  if (present !== undefined) refuse('exists', `cluster ${present.cluster_name} already exists`);
  const meta = draft.meta();
  if (node.group !== group.uuid)
    refuse('invalid', `node.group is ${node.group}: expected the new group ${group.uuid}`);
  if (node.member < meta.next_member) {
    refuse(
      'invalid',
      `member number ${node.member} has already been used: expected ${meta.next_member} or more`,
    );
  }
  checkTemplateLevels(cluster);
  checkHypervisorLevels(hypervisorUses(cluster), cluster.feature_level);
  checkDrbdEnabled(cluster);
  checkVolumeGroup(cluster);
  refuseBadPolicies(cluster, [group]);
  const born = { serial_no: 1, ctime: time, mtime: time };
  draft.put('cluster', cluster_key, { ...cluster, ...born, beparams: withoutMemoryAlias(cluster.beparams) });
  draft.put('groups', group.uuid, { ...group, ...born });
  draft.put('nodes', node.uuid, {
    ...node,
    ...born,
    health: 'member',
    health_since: time,
    health_reason: '',
  });
  draft.put('meta', meta_key, { ...meta, next_member: node.member + 1 });
  return cluster.uuid;
}

/** Replaces the fields named; `ha` is merged. Value: null. */
export function applyClusterSet(draft: Draft, command: Of<'cluster-set'>): null {
  const before = draft.cluster();
  const { ha, ...changes } = command.changes;
  if (changes.rapi_pem !== undefined) checkLevel('a custom API certificate', before.feature_level);
  const after: Cluster = touched(
    withoutUnset({ ...before, ...changes, ha: { ...before.ha, ...ha } }),
    command.time,
  );
  for (const [name, { level }] of cluster_parameter_list)
    if (level !== undefined && name in changes) requireLevel(name, level, after.feature_level);
  const network = after.instance_communication_network ?? '';
  if (network !== '' && ![...draft.values('networks')].some(({ name }) => name === network))
    refuse('not-found', `there is no network ${network}`);
  checkShape(clusterShape, after, 'cluster');
  if (after.generation !== before.generation) {
    // Every member's mesh says it: nothing but a recovery may change it.
    refuse(
      'invalid',
      `the generation cannot change from ${before.generation} to ${after.generation} except by a recovery`,
    );
  }
  if (before.secrets_key !== undefined && after.secrets_key !== before.secrets_key)
    refuse(
      'stale',
      'the encryption key of the cluster cannot be replaced: its secrets would become unreadable',
    );
  if (after.feature_level < before.feature_level) {
    checkLowerLevel(draft, after.feature_level);
    forgetAbove(draft, after.feature_level);
  }
  for (const instance of draft.values('instances')) {
    if (!after.enabled_hypervisors.includes(instance.hypervisor)) {
      refuse(
        'in-use',
        `hypervisor ${instance.hypervisor} cannot be disabled: instance ${instance.name} uses it`,
      );
    }
    if (!after.enabled_disk_templates.includes(instance.disk_template)) {
      refuse(
        'in-use',
        `disk template ${instance.disk_template} cannot be disabled: instance ${instance.name} uses it`,
      );
    }
  }
  checkTemplateLevels(after);
  checkRateLevel([after], after.feature_level);
  checkHypervisorLevels(hypervisorUses(after), after.feature_level);
  checkBalloonLevel(after.ndparams, after.feature_level);
  checkDrbdEnabled(after);
  checkVolumeGroup(after);
  refuseBadPolicies(after, draft.values('groups'));
  draft.put('cluster', cluster_key, { ...after, beparams: withoutMemoryAlias(after.beparams) });
  return null;
}

function checkVolumeGroup({ enabled_disk_templates, volume_group_name = '' }: Cluster): void {
  const template = enabled_disk_templates.find((name) => templateOf(name).pool === 'volume-group');
  if (template !== undefined && volume_group_name === '')
    refuse('invalid', `disk template ${template} needs a volume group; name one with --vg-name`);
}

/** Fields that a lower feature level does not have, each with the value that means "not set". */
const unset_values: readonly (readonly [keyof Cluster, unknown])[] = [
  ['rapi_pem', ''],
  ...cluster_parameter_list.flatMap(([name, row]) =>
    row.level === undefined ? [] : [[name, row.default] as const],
  ),
  ['instance_communication_network', ''],
];

/** Leaves out those fields while they are not set, so that the feature level can be lowered. */
function withoutUnset(cluster: Cluster): Cluster {
  const kept: Partial<Record<keyof Cluster, unknown>> = { ...cluster };
  for (const [name, unset] of unset_values) {
    delete kept[name];
    if (cluster[name] !== undefined && !sameData(cluster[name], unset)) kept[name] = cluster[name];
  }
  return kept as Cluster;
}

/** The cluster's instance policy and what it makes of those of groups. */
function refuseBadPolicies(cluster: Cluster, groups: Iterable<NodeGroup>): void {
  const { enabled_disk_templates } = cluster;
  const wrong = checkIPolicy(fillIPolicy(cluster, null), enabled_disk_templates, 'the cluster');
  if (wrong !== null) refuse('invalid', wrong);
  for (const group of groups) {
    const wrong_there = checkIPolicy(fillIPolicy(cluster, group), enabled_disk_templates, group);
    if (wrong_there !== null) refuse('invalid', wrong_there);
  }
}

/**
 * Clears every table but `meta`, whose counters must never run backwards, so that no member number and no job id is
 * given twice even if the same log goes on. Refused while an instance is left. The job that asks for it goes as well.
 */
export function applyClusterDestroy(draft: Draft): null {
  draft.cluster();
  for (const instance of draft.values('instances')) {
    refuse('in-use', `the cluster still has the instance ${instance.name}; remove all instances first`);
  }
  for (const disk of draft.values('disks'))
    refuse('in-use', `the cluster still has ${detachedInTheWay(disk)}`);
  for (const table of table_names) {
    if (table === 'meta') continue;
    for (const key of draft.keysUnder(table, '')) draft.delete(table, key);
  }
  return null;
}
