/** What a node reports once, although it has a driver for each hypervisor. */
import type { StateView } from '../../../config/api.ts';
import type { HostAccelerator, HostResources, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';

type Hypervisors = ReadonlyMap<string, HypervisorDriver>;

/** The cluster's first enabled hypervisor. As in Ganeti, it decides which memory and CPUs a node reports. */
export function defaultHypervisor(state: Pick<StateView, 'get'>): string {
  return state.get('cluster', 'cluster')?.enabled_hypervisors[0] ?? '';
}

/**
 * Uses another driver if this release lacks the named one, because a lease renewal must not fail over that.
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
