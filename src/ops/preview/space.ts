/** Adds up the storage space that a sequence of effects takes. Pure. */
import type { StateView } from '../../config/api.ts';
import type { PoolClaim } from '../placement-types.ts';
import { knownPoolsOn } from '../planning/node-pools.ts';
import type { LiveNode } from '../types.ts';
import type { Effect, SpaceNeed } from './preview-types.ts';

/** Returns the changes of the used space in their order. Space that is freed has a negative size. */
export function spaceChanges(effects: readonly Effect[]): readonly PoolClaim[] {
  return effects.flatMap(({ needs = [], frees = [] }) => [
    ...needs,
    ...frees.map((claim) => ({ ...claim, size_mib: -claim.size_mib })),
  ]);
}

export function peakSpace(
  state: StateView,
  live: (node_uuid: string) => LiveNode | undefined,
  effects: readonly Effect[],
): readonly SpaceNeed[] {
  const used = new Map<string, number>();
  const peaks = new Map<string, SpaceNeed>();
  for (const { node: uuid, pool, size_mib: change_mib } of spaceChanges(effects)) {
    const known = knownPoolsOn(state, uuid, live(uuid)).get(pool);
    const node = known?.is_shared ? null : (state.get('nodes', uuid)?.name ?? uuid);
    const key = `${node} ${pool}`;
    const size_mib = (used.get(key) ?? 0) + change_mib;
    used.set(key, size_mib);
    if (size_mib <= (peaks.get(key)?.size_mib ?? 0)) continue;
    const place = `${known?.label ?? `storage pool ${pool}`}${node === null ? '' : ` on node ${node}`}`;
    peaks.set(key, { node, pool, size_mib, text: `${size_mib} MiB in ${place}` });
  }
  return [...peaks.values()];
}
