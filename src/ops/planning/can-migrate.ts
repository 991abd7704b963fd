import { hasDevices } from '../../config/devices/pools.ts';
import { isLocal } from '../../config/disk-templates.ts';
import { hypervisorHas } from '../../config/hypervisors/index.ts';
import type { Cluster, Instance } from '../../config/model.ts';
import { fillBeParams } from '../../config/params.ts';

/**
 * Returns whether the instance can be live-migrated (docs/internals/fencing.md). An instance with Ganeti's
 * `always_failover` is never migrated, nor is one with devices of its host.
 */
export function canMigrate(
  cluster: Pick<Cluster, 'beparams'>,
  instance: Pick<Instance, 'hypervisor' | 'beparams' | 'disk_template' | 'devices'>,
): boolean {
  const needed = isLocal(instance.disk_template) ? 'disk-migration' : 'migration';
  if (hasDevices(instance)) return false;
  return hypervisorHas(instance.hypervisor, needed) && !fillBeParams(cluster, instance).always_failover;
}
