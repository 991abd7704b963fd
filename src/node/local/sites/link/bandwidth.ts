/**
 * Keeps all transfers to a paired cluster (site) within the bandwidth limit that is set for it. The nodes
 * that are sending have equal shares.
 */

import type { StateView } from '../../../../config/api.ts';
import type { Site } from '../../../../config/sites/site.ts';

/** A sender that has fallen behind its rate may catch up by at most this much time. */
const credit_ms = 200;

function countSenders(state: StateView, site: string): number {
  const nodes = new Set<string>();
  for (const { status, verb, args, node } of state.list('steps')) {
    if (status !== 'open' || verb !== 'replica.send') continue;
    if (state.get('site_replicas', (args as { instance: string }).instance)?.site === site) nodes.add(node);
  }
  return Math.max(1, nodes.size);
}

/**
 * Reserves bandwidth for `bytes`, and returns how many milliseconds the caller must wait before sending them.
 */
export type Pacer = (site: Site, bytes: number, now_ms: number) => number;

export function createPacer(state: StateView): Pacer {
  let free_at_ms = Number.NEGATIVE_INFINITY;
  return ({ name, bandwidth_mbit }, bytes, now_ms) => {
    if (bandwidth_mbit === 0 || bytes === 0) return 0;
    const bytes_per_ms = (bandwidth_mbit * 125) / countSenders(state, name);
    free_at_ms = Math.max(free_at_ms, now_ms - credit_ms) + bytes / bytes_per_ms;
    return Math.max(0, free_at_ms - now_ms);
  };
}
