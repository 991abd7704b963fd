/**
 * Computes what the leader remembers between two repair decisions: since when each node has been suspect
 * (missing heartbeats) or calm (reachable without a gap), and whether there is a storm. A storm is a mass
 * failure, during which no instance fails over merely because the failover timeout has passed
 * (docs/reference/repair.md). Other proof, such as a reboot, still counts. The functions are pure, and a new
 * leader remembers nothing.
 */

import { isPlannedDown } from '../../../config/ha/planned-shutdown.ts';
import { hasWaitingBoot, isSuspect } from './evidence.ts';
import type { HaView } from './ha-types.ts';

export interface HaMemory {
  readonly suspect_since_ms: ReadonlyMap<string, number>;
  /**
   * Since when each returning node has been reachable, on this leader's clock. The time in the Raft log is
   * not used, because it may come from another leader's clock.
   */
  readonly calm_since_ms: ReadonlyMap<string, number>;
  readonly storm: {
    readonly on: boolean;
    /**
     * Since when the number of suspect nodes has been back within the threshold. It is null while there are
     * more, and means nothing outside a storm.
     */
    readonly below_since_ms: number | null;
  };
}

export const no_memory: HaMemory = {
  suspect_since_ms: new Map(),
  calm_since_ms: new Map(),
  storm: { on: false, below_since_ms: null },
};

/**
 * The time within which failures count as one mass failure: 60 s with the default lease of 10 s. The waits
 * for a storm to end and for nodes to be stable derive from it too.
 */
export function calmMs(ha: HaView['ha']): number {
  return 6 * ha.lease_ms;
}

/**
 * How long a returning node must be stable before it takes instances. It is no failover target meanwhile, and
 * every new leader starts counting again, so a long lease does not lengthen this in proportion.
 */
export function probationMs(ha: HaView['ha']): number {
  return Math.min(calmMs(ha), Math.max(60_000, 2 * ha.lease_ms));
}

/** Returns the largest number of suspect nodes that is not yet a mass failure. */
export function stormThreshold(nodes: number): number {
  return Math.max(2, 0.3 * nodes);
}

export function observe(memory: HaMemory, view: HaView): HaMemory {
  const suspect_since_ms = new Map<string, number>();
  const calm_since_ms = new Map<string, number>();
  for (const { uuid, health } of view.nodes) {
    if (isSuspect(view, uuid)) suspect_since_ms.set(uuid, memory.suspect_since_ms.get(uuid) ?? view.now_ms);
    else if (view.heard.has(uuid) && health === 'returning')
      calm_since_ms.set(uuid, memory.calm_since_ms.get(uuid) ?? view.now_ms);
  }
  const storm = nextStorm(memory.storm, view, suspect_since_ms);
  return { suspect_since_ms, calm_since_ms, storm };
}

/**
 * A storm begins when more nodes than the threshold become suspect within `calmMs`. It ends when their number
 * has been within the threshold for the same time. Nodes that are offline, lost, rebooted or in a planned
 * shutdown are not counted. During a storm no node is declared lost by timeout, so a new leader detects it
 * again if enough nodes are still suspect.
 */
function nextStorm(
  storm: HaMemory['storm'],
  view: HaView,
  suspect_since_ms: ReadonlyMap<string, number>,
): HaMemory['storm'] {
  const counted = view.nodes.filter((node) => !node.offline);
  const threshold = stormThreshold(counted.length);
  const silent = counted.filter(
    (node) =>
      suspect_since_ms.has(node.uuid) &&
      node.health !== 'lost' &&
      node.health !== 'fenced' &&
      !hasWaitingBoot(view, node.uuid) &&
      !isPlannedDown(node),
  );
  const calm_ms = calmMs(view.ha);
  if (!storm.on) {
    const fresh = silent.filter((node) => view.now_ms - (suspect_since_ms.get(node.uuid) ?? 0) <= calm_ms);
    return { on: fresh.length > threshold, below_since_ms: null };
  }
  if (silent.length > threshold) return { on: true, below_since_ms: null };
  const below_since_ms = storm.below_since_ms ?? view.now_ms;
  return { on: view.now_ms - below_since_ms < calm_ms, below_since_ms };
}
