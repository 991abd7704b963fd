import { isLocal } from '../../config/disk-templates.ts';
import { hypervisorHas } from '../../config/hypervisors/index.ts';
import type { Cluster, Instance } from '../../config/model.ts';
import { fillBeParams } from '../../config/params.ts';

/**
 * Whether a guest goes to another node while it runs (docs/internals/fencing.md). One with Ganeti's
 * `always_failover` is not to.
 */
export function canMigrate(
  cluster: Pick<Cluster, 'beparams'>,
  instance: Pick<Instance, 'hypervisor' | 'beparams' | 'disk_template'>,
): boolean {
  const needed = isLocal(instance.disk_template) ? 'disk-migration' : 'migration';
  return hypervisorHas(instance.hypervisor, needed) && !fillBeParams(cluster, instance).always_failover;
}
