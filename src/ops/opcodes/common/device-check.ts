/** Refuses disks and NICs that an instance's hypervisor cannot use, at the time they are configured. */

import type { StateView } from '../../../config/api.ts';
import { stateDisks } from '../../../config/disks/state-disks.ts';
import { hypervisorTraits } from '../../../config/hypervisors/index.ts';
import type { Cluster, Disk, Instance, NodeGroup } from '../../../config/model.ts';
import { fillDiskParams, fillHvParams, fillNicParams } from '../../../config/params.ts';
import { wrongInput } from '../../params.ts';
import { clusterOf, groupOfNode } from './lookup.ts';

type Subject = Pick<Instance, 'name' | 'hypervisor' | 'os' | 'hvparams' | 'disk_template' | 'nics'>;

/**
 * Checks that the instance's hypervisor can use these disks and the instance's NICs.
 * @throws OpError `wrong_input` if it cannot.
 */
export function checkDevices(
  cluster: Pick<Cluster, 'hvparams' | 'os_hvp' | 'diskparams' | 'nicparams'>,
  group: NodeGroup | null,
  instance: Subject,
  disks: readonly Pick<Disk, 'dev_type' | 'params' | 'role'>[],
): void {
  const problem = hypervisorTraits(instance.hypervisor)?.deviceProblem?.(fillHvParams(cluster, instance), {
    disk_template: instance.disk_template,
    disks: disks.map(({ dev_type, params }) => ({
      ...fillDiskParams(cluster, group ?? undefined, dev_type),
      ...params,
    })),
    state_disk_count: stateDisks(disks).length,
    nic_modes: instance.nics.map((nic) => fillNicParams(cluster, nic, group).mode),
  });
  if (problem) throw wrongInput(`instance ${instance.name}: hypervisor ${instance.hypervisor} ${problem}`);
}

/** Like {@link checkDevices}, for an instance that keeps its node and its disks. */
export function checkKeptDevices(
  state: StateView,
  cluster: Parameters<typeof checkDevices>[0],
  instance: Subject & Pick<Instance, 'disks' | 'owner'>,
): void {
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  checkDevices(cluster, groupOfNode(state, instance.owner.node), instance, disks);
}

/** Like {@link checkDevices}, for all instances of a group whose defaults change. */
export function checkGroupDevices(state: StateView, group: NodeGroup): void {
  for (const instance of state.list('instances')) {
    if (state.get('nodes', instance.owner.node)?.group !== group.uuid) continue;
    const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
    checkDevices(clusterOf(state), group, instance, disks);
  }
}
