/**
 * Collects the commands on instances. Also defines which instances prevent lowering the feature level, and
 * which data is dropped when the level is lowered.
 */

import { wantsCommonCpu } from '../hypervisors/common-cpu.ts';
import { withoutDispensable } from '../hypervisors/index.ts';
import { hypervisorRequirements, hypervisorUses, levelHas } from '../levels.ts';
import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { instance_commands } from './apply-instance.ts';
import { retired_commands } from './apply-retired.ts';
import { hasLargeCloudInitData } from './cloud-init-values.ts';
import { machine_commands } from './machine/apply-machine.ts';
import { cloud_init_params, os_iso2_param } from './os-parameters.ts';
import { unsettled_move_commands } from './unsettled-move.ts';

export const commands = mergeUnique([
  instance_commands,
  machine_commands,
  retired_commands,
  unsettled_move_commands,
]);

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  for (const instance of draft.values('instances')) {
    if (level < 3 && instance.name.includes('_'))
      yield [2, 'underscores in instance names; change them first'];
    if (level < 4 && 'description' in instance) yield [25, 'descriptions of instances; remove them first'];
    const is_binary = instance.osparams_private?.[cloud_init_params.user_data_base64];
    if (level < 4 && (is_binary || hasLargeCloudInitData(instance)))
      yield [26, 'binary user data, or more than 12 kB of user data or 4 kB of SSH keys; remove them first'];
    if (level < 4 && instance.osparams[os_iso2_param])
      yield [27, 'instances with a second ISO; eject it first'];
    if (level < 5 && instance.burnin)
      yield [28, 'test guests of a burn-in; run skein cluster burnin --clean-up'];
    if (level < 2 && 'forthcoming' in instance) yield [20, 'forthcoming instances; remove them first'];
    if (level < 3 && 'retired' in instance)
      yield [22, 'disk or NIC changes that wait for the next start of their instance; remove them first'];
    if (level < 3 && 'overwritten_by' in instance)
      yield [24, 'instances with an unfinished rollback or restore; remove them first'];
  }
  const own = [...draft.values('instances')].map(({ hypervisor, hvparams }) => ({
    hypervisor,
    hvparams: withoutDispensable(hypervisor, hvparams, level),
  }));
  const uses = [...hypervisorUses(draft.cluster()), ...own];
  // Older releases store `cpu_type=common` like any other value, so it only blocks a downgrade that starts
  // from level 3 or higher.
  const loses_cpus = draft.cluster().feature_level >= 3 && level < 3;
  if (loses_cpus && uses.some(({ hvparams }) => wantsCommonCpu(hvparams)))
    yield [9, 'cpu_type=common; change it first'];
  for (const [what, needed] of uses.flatMap(hypervisorRequirements))
    if (level < needed) yield [10, `${what}; remove it first`];
}

export function forgetAbove(draft: Draft, level: number): void {
  for (const instance of [...draft.values('instances')]) {
    const hvparams = withoutDispensable(instance.hypervisor, instance.hvparams, level);
    if (hvparams !== instance.hvparams) draft.put('instances', instance.uuid, { ...instance, hvparams });
  }
  if (levelHas(level, 'an unsettled move between clusters')) return;
  for (const { unsettled_move, machine, ...instance } of [...draft.values('instances')])
    if (unsettled_move || machine) draft.put('instances', instance.uuid, instance);
  if (levelHas(level, 'a VM generation ID')) return;
  for (const { rewound_at, ...instance } of [...draft.values('instances')])
    if (rewound_at !== undefined) draft.put('instances', instance.uuid, instance);
  if (levelHas(level, 'the original UUID of an instance')) return;
  for (const { original_uuid, former_names, ...instance } of [...draft.values('instances')]) {
    const { [cloud_init_params.network]: network, ...osparams } = instance.osparams;
    if (original_uuid || former_names || network)
      draft.put('instances', instance.uuid, { ...instance, osparams });
  }
}
