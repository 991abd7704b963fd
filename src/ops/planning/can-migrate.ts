import { hypervisorHas } from '../../config/hypervisors/index.ts';
import type { Cluster, Instance } from '../../config/model.ts';
import { fillBeParams } from '../../config/params.ts';

/** Whether a guest goes to another node while it runs (docs/internals/fencing.md). One with Ganeti's `always_failover` is not to. */
export function canMigrate(
  cluster: Pick<Cluster, 'beparams'>,
  instance: Pick<Instance, 'hypervisor' | 'beparams'>,
): boolean {
  return hypervisorHas(instance.hypervisor, 'migration') && !fillBeParams(cluster, instance).always_failover;
}
