import type { Cluster, Instance } from '../../config/model.ts';
import { fillBeParams } from '../../config/params.ts';

const migratable_hypervisors: ReadonlySet<string> = new Set(['kvm', 'fake']);

/** Whether a guest goes to another node while it runs (docs/migration.md). One with Ganeti's `always_failover` is not to. */
export function canMigrate(
  cluster: Pick<Cluster, 'beparams'>,
  instance: Pick<Instance, 'hypervisor' | 'beparams'>,
): boolean {
  return migratable_hypervisors.has(instance.hypervisor) && !fillBeParams(cluster, instance).always_failover;
}
