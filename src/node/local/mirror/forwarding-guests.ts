import { usesDiskGate } from '../../../config/disk-templates.ts';
import { mirrorJobs } from '../../../drivers/hypervisor/features.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

/**
 * Lists the names of the guests with mirrored disks on this host that would hang after a downgrade to an
 * older release. That release's disk gate (the process that replicates the writes) would never answer their
 * flushes, or its agent would not handle the disk errors that pause them. A guest that cannot be queried is
 * listed too.
 */
export async function forwardingGuests(
  { state, drivers, node_uuid }: ActionWorld,
  trait: 'forwards_flushes' | 'pauses_on_error' = 'forwards_flushes',
): Promise<string[]> {
  const names: string[] = [];
  for (const { name, owner, hypervisor, disk_template } of state.list('instances')) {
    if (owner.node !== node_uuid || !usesDiskGate(disk_template)) continue;
    const jobs = await mirrorJobs(hypervisorOf(drivers, hypervisor), name).catch(() => null);
    if (jobs === null || jobs.some((job) => job[trait])) names.push(name);
  }
  return names;
}
