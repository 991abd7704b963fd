/**
 * Removes this host's stale replicas. These are replicas of mirrored disks that were replaced by replicas on
 * another host, and are no longer kept as a fallback.
 */

import { isReleasedOn } from '../../../config/disks/kept-replicas.ts';
import type { Disk } from '../../../config/model.ts';
import { within } from '../../../runtime/within.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { act_timeout_ms, type MirrorLoopDeps } from './loop-deps.ts';

export function staleReplicas({
  state,
  node_uuid,
}: Pick<MirrorLoopDeps, 'state' | 'node_uuid'>): readonly Disk[] {
  return state.find('disks', `stale ${node_uuid}`).filter(({ mirror }) => isReleasedOn(mirror, node_uuid));
}

export async function removeStaleReplicas(deps: Omit<MirrorLoopDeps, 'ask' | 'boot'>): Promise<void> {
  const { env, state, volumes } = deps;
  for (const disk of staleReplicas(deps)) {
    const instance = state.get('instances', disk.instance);
    const spec = instance && diskSpecs(state, instance).find(({ uuid }) => uuid === disk.uuid);
    if (!spec) continue;
    // Only a current state proves that the replica is stale. An earlier proposal with an unknown outcome may
    // have been applied meanwhile, and a new replica may be in its place.
    const isStale = (): boolean =>
      deps.mayStart() === null && staleReplicas(deps).some(({ uuid }) => uuid === disk.uuid);
    const deletion = volumes.delete({ template: disk.dev_type, spec }, isStale);
    if (!(await within(env.after, deletion, act_timeout_ms, `removing disk ${disk.uuid}`))) return;
    await deps.propose({
      type: 'mirror-copy-gone',
      time: env.wall_s(),
      disk: disk.uuid,
      node: deps.node_uuid,
    });
  }
}
