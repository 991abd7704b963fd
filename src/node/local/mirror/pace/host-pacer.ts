/** Connects the resync pacer, which adjusts the speed of resyncs, to this host's state and drivers. */
import { mirroredDisks, resyncRate } from '../disks.ts';
import type { MirrorLoopDeps } from '../loop-deps.ts';
import { ResyncPacer } from './pacer.ts';

/** Returns undefined if no hypervisor of this host has jobs whose speed can be changed. */
export function startPacer({
  env,
  state,
  drivers,
  node_uuid,
}: Pick<MirrorLoopDeps, 'env' | 'state' | 'drivers' | 'node_uuid'>): ResyncPacer | undefined {
  const hypervisor = [...drivers.hypervisors.values()].find(({ mirror }) => mirror?.limit !== undefined);
  if (hypervisor === undefined) return undefined;
  return new ResyncPacer({
    env,
    gate: drivers.mirror,
    hypervisor,
    outOfSync: () =>
      state.find('disks', 'behind').flatMap(({ uuid, instance: instance_uuid, mirror }) => {
        const instance = state.get('instances', instance_uuid);
        if (instance?.owner.node !== node_uuid || !mirror?.in_sync.includes(node_uuid)) return [];
        return mirroredDisks(state, instance)
          .filter(({ disk }) => disk.uuid === uuid)
          .map((one) => ({
            guest: instance.name,
            disk: uuid,
            rate_bytes_s: resyncRate(state, one, node_uuid),
          }));
      }),
  });
}
