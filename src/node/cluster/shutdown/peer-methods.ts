/** Answers the peer calls that other hosts make during their own shutdown or a shutdown of the cluster. */

import type { ShutdownStatus } from '../../base/peer-calls.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { ShutdownDeps } from './deps.ts';
import type { HostShutdown } from './host-shutdown.ts';
import { localGuests } from './stop-guests.ts';

export interface ShutdownServerDeps extends Pick<ShutdownDeps, 'world' | 'activity'> {
  readonly mesh: Pick<Mesh, 'handle'>;
  isArmed(): boolean;
  /**
   * Returns the UUIDs of the disks whose writes could wait for their secondary replicas, according to DRBD
   * and to the disk gate (the process that replicates mirrored disks).
   */
  replicatingDisks(): Promise<ReadonlySet<string>>;
  changingGuests(): readonly string[];
}

async function statusOf(deps: ShutdownServerDeps): Promise<ShutdownStatus> {
  const { state, node_uuid } = deps.world;
  const guests = await localGuests(deps.world);
  const disks = guests.length === 0 ? new Set<string>() : await deps.replicatingDisks();
  const replicating: Record<string, string[]> = {};
  for (const { uuid, name, state: condition } of guests) {
    const instance = state.get('instances', uuid);
    if (instance?.owner.node !== node_uuid || condition === 'paused') continue;
    const nodes = instance.disks.flatMap(
      (disk) => (disks.has(disk) && state.get('disks', disk)?.mirror?.nodes) || [],
    );
    for (const node of new Set(nodes))
      if (node !== node_uuid) replicating[node] = [...(replicating[node] ?? []), name];
  }
  return {
    shutting_down: deps.activity.running > 0,
    armed: deps.isArmed(),
    replicating,
    changing: deps.changingGuests(),
  };
}

export function serveShutdown(deps: ShutdownServerDeps, shutdown: HostShutdown): void {
  deps.mesh.handle('shutdown.status', () => statusOf(deps));
  deps.mesh.handle('shutdown.begin', async (_from, { timeout_s }) => {
    shutdown.followCluster(timeout_s);
    return null;
  });
}
