/**
 * Derives the condition that is shown for a node from its recorded health and the leader's latest reports
 * (docs/reference/repair.md, "Node conditions"). It is only displayed, and no decision depends on it. Pure.
 */

import { isLostTooOften } from '../../../config/ha/losses.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { isDownAfter } from '../../cluster/ha/node-notes.ts';
import { suspect_at } from '../../cluster/lease/node-lease.ts';
import type { QueryContext } from './context.ts';
import type { QueryWorld } from './types.ts';

type ReportView = Pick<QueryWorld, 'state' | 'live' | 'wall_s'>;

/**
 * Returns the time, in Unix seconds, since which a node is unreachable. Returns null if it is reachable, and
 * undefined if the current leader has never had a report from it.
 */
export function silentSince({ state, live, wall_s }: ReportView, node: Node): number | null | undefined {
  const age_ms = live.get(node.uuid)?.age_ms;
  if (age_ms === undefined) return isLost(node) ? node.health_since : undefined;
  const { lease_ms } = state.get('cluster', cluster_key)!.ha;
  return age_ms > suspect_at * lease_ms ? Math.round(wall_s - age_ms / 1000) : null;
}

/**
 * Returns the node's condition as comma-separated words, such as `lost,repaired`.
 * @param health The health to show unless the node's heartbeats are late, which is shown as `suspect`.
 */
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

/** Returns a line for `instance why` if the instance's node is unreachable, and otherwise none. */
export function unknownLines(view: ReportView, { owner }: Instance): readonly string[] {
  const node = view.state.get('nodes', owner.node);
  const since_s = node ? silentSince(view, node) : null;
  // A host that has announced its shutdown had already stopped its guests, so their state is known.
  if (since_s === null || node?.shutdown === 'leaving') return [];
  const since = since_s === undefined ? 'this leader was elected' : new Date(since_s * 1000).toISOString();
  return [`its state is unknown since ${since}: its node is unreachable`];
}
