import { usesDiskGate } from '../../../config/disk-templates.ts';
import { mirrorJobs } from '../../../drivers/hypervisor/features.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

/**
 * Names this host's guests that send their flushes to the disk gate, which an older release's gate would never answer.
 * A guest that cannot be asked is named too.
 */
export async function forwardingGuests({ state, drivers, node_uuid }: ActionWorld): Promise<string[]> {
  const names: string[] = [];
  for (const { name, owner, hypervisor, disk_template } of state.list('instances')) {
    if (owner.node !== node_uuid || !usesDiskGate(disk_template)) continue;
    const jobs = await mirrorJobs(hypervisorOf(drivers, hypervisor), name).catch(() => null);
    if (jobs === null || jobs.some(({ forwards_flushes }) => forwards_flushes)) names.push(name);
  }
  return names;
}
