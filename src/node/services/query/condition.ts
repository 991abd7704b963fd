/**
 * What is shown of a node beyond its logged health, from what the leader has heard (docs/reference/repair.md,
 * "Node conditions"). Nothing is decided by it. Pure.
 */

import { isLostTooOften } from '../../../config/ha/losses.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { isDownAfter } from '../../cluster/ha/node-notes.ts';
import { suspect_at } from '../../cluster/lease/node-lease.ts';
import type { QueryContext } from './context.ts';
import type { QueryWorld } from './types.ts';

type Heard = Pick<QueryWorld, 'state' | 'live' | 'wall_s'>;

/** Unix seconds since which a node is silent; null: it is not; undefined: since before this leader. */
export function silentSince({ state, live, wall_s }: Heard, node: Node): number | null | undefined {
  const age_ms = live.get(node.uuid)?.age_ms;
  if (age_ms === undefined) return isLost(node) ? node.health_since : undefined;
  const { lease_ms } = state.get('cluster', cluster_key)!.ha;
  return age_ms > suspect_at * lease_ms ? Math.round(wall_s - age_ms / 1000) : null;
}

/** @param health as it is shown otherwise */
export function nodeCondition(context: QueryContext, node: Node, health: string): string {
  const is_suspect = !context.stale && !isLost(node) && silentSince(context, node) !== null;
  const words = [is_suspect ? 'suspect' : health];
  if (isLost(node)) {
    const left = [...context.primariesOf(node.uuid), ...context.secondariesOf(node.uuid)];
    const isDown = (instance: Instance) => isDownAfter(node.uuid, instance, context.live);
    if (
      left.every(({ admin_state }) => admin_state !== 'up') &&
      !context.state.list('instances').some(isDown)
    )
      words.push('repaired');
  }
  if (node.drained && isLostTooOften(node, context.cluster.ha)) words.push('flapping');
  return words.join(',');
}

/** For `instance why`: nothing while its node is heard. */
export function unknownLines(heard: Heard, { owner }: Instance): readonly string[] {
  const node = heard.state.get('nodes', owner.node);
  const since_s = node ? silentSince(heard, node) : null;
  // A host that was ready to be switched off had stopped its guests.
  if (since_s === null || node?.shutdown === 'leaving') return [];
  const since = since_s === undefined ? 'this leader was elected' : new Date(since_s * 1000).toISOString();
  return [`its state is unknown since ${since}: its node is unreachable`];
}
