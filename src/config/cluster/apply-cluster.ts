/** The commands that create the cluster, change its parameters and destroy it. */

import * as z from 'zod';
import { invalidParameter } from '../../errors/error-info.ts';
import { templateOf } from '../disk-templates.ts';
import { detachedInTheWay } from '../disks/apply-detached.ts';
import { checkDrbdEnabled } from '../disks/apply-drbd.ts';
import * as is from '../field-schemas.ts';
import { checkFilterSupport, checkInheritedParams } from '../firewall/check-filters.ts';
import { ha_parameter_list, storedHa } from '../ha/ha-parameters.ts';
import { cluster_key, meta_key } from '../keys.ts';
import {
  checkHypervisorLevels,
  checkLevel,
  checkRateLevel,
  checkTemplateLevels,
  hypervisorUses,
  requireLevel,
} from '../levels.ts';
import type { Cluster, NodeGroup } from '../model.ts';
import { checkBalloonLevel } from '../nodes/apply-ballooning.ts';
import { node, nodeGroup } from '../nodes/node-schemas.ts';
import { withoutMemoryAlias } from '../params.ts';
import { sameData } from '../store/canonical.ts';
import { checkShape } from '../store/check-shape.ts';
import { command } from '../store/declare-command.ts';
import { touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { table_names } from '../tables.ts';
import { cluster_parameter_list } from './cluster-parameters.ts';
import * as schemas from './cluster-schemas.ts';
import { checkIPolicy, fillIPolicy } from './ipolicy.ts';

export const cluster_commands = {
  /** Creates the cluster with its first node group and its first node. Returns the cluster's UUID. */
  'cluster-init': command({
    level: 1,
    without_cluster: true,
    fields: { cluster: schemas.cluster, group: nodeGroup, node },
    apply(draft, command): string {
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
      checkHaLevels(cluster.ha, cluster.feature_level);
      if (hasLoadSettings(cluster.balancing)) checkLevel('balancing by load', cluster.feature_level);
      checkHypervisorLevels(hypervisorUses(cluster), cluster.feature_level);
      checkDrbdEnabled(cluster);
      checkInheritedParams(cluster.nicparams);
      checkVolumeGroup(cluster);
      refuseBadPolicies(cluster, [group]);
      const born = { serial_no: 1, ctime: time, mtime: time };
      draft.put('cluster', cluster_key, {
        ...cluster,
        ...born,
        beparams: withoutMemoryAlias(cluster.beparams),
      });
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
    },
  }),
  /**
   * Replaces the cluster fields that are listed in `changes`. The HA parameters in `ha` are merged with the
   * existing ones.
   */
  'cluster-set': command({
    level: 1,
    fields: {
      changes: z.strictObject({
        ...is.optional(schemas.cluster_fields),
        ha: z.exactOptional(z.strictObject(is.optional(schemas.ha_fields))),
      }),
    },
    apply(draft, command, { downgrade }): void {
      const before = draft.cluster();
      const { ha, ...changes } = command.changes;
      if (changes.rapi_pem !== undefined) checkLevel('a custom API certificate', before.feature_level);
      const after: Cluster = touched(
        withoutUnset({ ...before, ...changes, ha: { ...before.ha, ...ha } }),
        command.time,
      );
      for (const [name, { level }] of cluster_parameter_list)
        if (level !== undefined && name in changes) requireLevel(name, level, after.feature_level);
      checkHaLevels(ha ?? {}, after.feature_level);
      if (hasLoadSettings(changes.balancing)) checkLevel('balancing by load', after.feature_level);
      const network = after.instance_communication_network ?? '';
      if (network !== '' && ![...draft.values('networks')].some(({ name }) => name === network))
        refuse('not-found', `there is no network ${network}`);
      checkShape(schemas.cluster, after, 'cluster');
      if (after.generation !== before.generation) {
        // The generation counts the recoveries from a lost quorum. Nodes compare their generations when they
        // connect to each other, so only a recovery may change it.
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
      if (after.feature_level < before.feature_level) downgrade(draft, after.feature_level);
      for (const instance of draft.values('instances')) {
        if (!after.enabled_hypervisors.includes(instance.hypervisor)) {
          refuse(
            'in-use',
            `hypervisor ${instance.hypervisor} cannot be disabled: instance ${instance.name} uses it`,
            invalidParameter('enabled_hypervisors'),
          );
        }
        if (!after.enabled_disk_templates.includes(instance.disk_template)) {
          refuse(
            'in-use',
            `disk template ${instance.disk_template} cannot be disabled: instance ${instance.name} uses it`,
            invalidParameter('enabled_disk_templates'),
          );
        }
      }
      checkTemplateLevels(after);
      checkRateLevel([after], after.feature_level);
      if (changes.nicparams !== undefined) {
        checkInheritedParams(after.nicparams);
        for (const instance of draft.values('instances')) checkFilterSupport(draft, instance, after);
      }
      for (const { name, forwards } of /^[\d.]+$/.test(after.master_ip) ? [] : draft.values('networks'))
        if (forwards)
          refuse('in-use', `the port forwards of network ${name} need an IPv4 master IP; remove them first`);
      checkHypervisorLevels(hypervisorUses(after), after.feature_level);
      checkBalloonLevel(after.ndparams, after.feature_level);
      checkDrbdEnabled(after);
      checkVolumeGroup(after);
      refuseBadPolicies(after, draft.values('groups'));
      draft.put('cluster', cluster_key, { ...after, beparams: withoutMemoryAlias(after.beparams) });
    },
  }),
  /**
   * Clears every table except `meta`, whose counters ensure that no Raft member number or job ID is assigned
   * twice even if the same Raft log continues. The command is refused while an instance or a disk exists. It
   * also removes the job that requested it.
   */
  'cluster-destroy': command({
    level: 1,
    fields: {},
    apply(draft): void {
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
    },
  }),
};

function checkVolumeGroup({ enabled_disk_templates, volume_group_name = '' }: Cluster): void {
  const template = enabled_disk_templates.find((name) => templateOf(name).pool === 'volume-group');
  if (template !== undefined && volume_group_name === '')
    refuse(
      'invalid',
      `disk template ${template} needs a volume group; name one with --vg-name`,
      invalidParameter('enabled_disk_templates'),
    );
}

export const hasLoadSettings = (balancing: Cluster['balancing']): boolean =>
  balancing?.measured_load !== undefined || balancing?.busy_percent !== undefined;

/** Fields that a lower feature level does not have, each with the value that means "not set". */
const unset_values: readonly (readonly [keyof Cluster, unknown])[] = [
  ['rapi_pem', ''],
  ...cluster_parameter_list.flatMap(([name, row]) =>
    row.level === undefined ? [] : [[name, row.default] as const],
  ),
  ['instance_communication_network', ''],
];

/**
 * Removes the fields listed in `unset_values` while they are not set, so that the feature level can be
 * lowered.
 */
function withoutUnset(cluster: Cluster): Cluster {
  const kept: Partial<Record<keyof Cluster, unknown>> = { ...cluster };
  for (const [name, unset] of unset_values) {
    delete kept[name];
    if (cluster[name] !== undefined && !sameData(cluster[name], unset)) kept[name] = cluster[name];
  }
  return { ...kept, ha: storedHa(cluster.ha) } as Cluster;
}

function checkHaLevels(ha: object, feature_level: number): void {
  for (const [name, { level }] of ha_parameter_list)
    if (level !== undefined && name in ha) requireLevel(`HA parameter ${name}`, level, feature_level);
}

/**
 * Refuses the change if the cluster's instance policy is invalid, or the policy of a node group after
 * inheritance.
 */
function refuseBadPolicies(cluster: Cluster, groups: Iterable<NodeGroup>): void {
  const { enabled_disk_templates } = cluster;
  const wrong = checkIPolicy(fillIPolicy(cluster, null), enabled_disk_templates, 'the cluster');
  if (wrong !== null) refuse('invalid', wrong);
  for (const group of groups) {
    const wrong_there = checkIPolicy(fillIPolicy(cluster, group), enabled_disk_templates, group);
    if (wrong_there !== null) refuse('invalid', wrong_there);
  }
}
