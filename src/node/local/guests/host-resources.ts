/**
 * Gets the resources (memory and CPUs) and the accelerator (such as KVM) that a node reports. The node has a
 * driver for each hypervisor, but reports only one set of values.
 */
import type { StateView } from '../../../config/api.ts';
import type { HostAccelerator, HostResources, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';

type Hypervisors = ReadonlyMap<string, HypervisorDriver>;

/** The cluster's first enabled hypervisor. As in Ganeti, it decides which memory and CPUs a node reports. */
export function defaultHypervisor(state: Pick<StateView, 'get'>): string {
  return state.get('cluster', 'cluster')?.enabled_hypervisors[0] ?? '';
}

/**
 * Returns the host's resources from the named hypervisor's driver. Falls back to another driver if this
 * release does not have that one. The result is sent with the node's heartbeat (its lease renewal), which
 * must not fail for that reason.
 */
export function hostResources(hypervisors: Hypervisors, name: string): Promise<HostResources> {
  const [first] = hypervisors.values();
  return (hypervisors.get(name) ?? first!).resources();
}

export function hostAccelerator(hypervisors: Hypervisors): HostAccelerator | undefined {
  return [...hypervisors.values()]
    .map((driver) => driver.accelerator?.())
    .find((found) => found !== undefined);
}
