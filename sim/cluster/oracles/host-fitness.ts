/** Says from the injected faults on which hosts a guest would work. It asks no agent. */
import type { StateView } from '../../../src/config/api.ts';
import type { Instance } from '../../../src/config/model.ts';
import type { SimCluster } from '../cluster.ts';

const hasBadStorage = ({ stalled_storage, failing_copies }: SimCluster, host: string): boolean =>
  stalled_storage.faultOn(host) !== undefined || failing_copies.has(host);

export const hasPartialFault = (cluster: SimCluster, host: string): boolean =>
  cluster.partial.faults.has(host) || hasBadStorage(cluster, host);

/** Whether the guest could start and work on the host. The faults of storage strike only mirrored disks. */
export const isFit = (cluster: SimCluster, host: string, { disk_template }: Instance): boolean =>
  !cluster.partial.faults.has(host) && !(disk_template === 'mirror' && hasBadStorage(cluster, host));

/** Returns the most advanced state among the running agents, which needs no leader. */
export const latestState = (cluster: SimCluster): StateView | undefined =>
  cluster
    .members()
    .map(({ member }) => member.state)
    .sort((a, b) => b.index - a.index)[0];
