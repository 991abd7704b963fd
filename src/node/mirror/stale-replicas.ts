/** Removes this host's replicas that were replaced by replicas on another host. */

import { usesDiskGate } from '../../config/disk-templates.ts';
import type { Disk } from '../../config/model.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { storageOf } from '../host/drivers.ts';
import { within } from '../host/within.ts';
import { act_timeout_ms, type MirrorLoopDeps } from './loop-deps.ts';

export function staleReplicas({
  state,
  node_uuid,
}: Pick<MirrorLoopDeps, 'state' | 'node_uuid'>): readonly Disk[] {
  return state.find('disks', `stale ${node_uuid}`);
}

export async function removeStaleReplicas(deps: Omit<MirrorLoopDeps, 'ask' | 'boot'>): Promise<void> {
  const { env, state, drivers } = deps;
  for (const disk of staleReplicas(deps)) {
    const instance = state.get('instances', disk.instance);
    const spec = instance && diskSpecs(state, instance).find(({ uuid }) => uuid === disk.uuid);
    // Only a current state proves that the replica is stale.
    if (!spec || deps.mayStart() !== null) return;
    if (usesDiskGate(disk.dev_type))
      await within(
        env.after,
        drivers.mirror.forget(disk.uuid),
        act_timeout_ms,
        `stopping replication of disk ${disk.uuid}`,
      );
    // An earlier proposal with an unknown outcome may have been applied, and a new replica may be in its place.
    if (state.get('disks', disk.uuid)?.mirror?.stale?.includes(deps.node_uuid) !== true) return;
    await within(
      env.after,
      storageOf(drivers, disk.dev_type).remove(spec),
      act_timeout_ms,
      `removing disk ${disk.uuid}`,
    );
    await deps.propose({
      type: 'mirror-copy-gone',
      time: env.wall_s(),
      disk: disk.uuid,
      node: deps.node_uuid,
    });
  }
}
