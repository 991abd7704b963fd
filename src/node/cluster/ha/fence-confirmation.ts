/**
 * In a manual fence confirmation, an administrator states that an unreachable host is off
 * (docs/internals/fencing.md, "Manual confirmation"). This file decides whether one is accepted, and previews
 * its effect. evidence.ts decides when it allows a failover.
 */
import type { StateView } from '../../../config/api.ts';
import { givenUpWith } from '../../../config/ha/recreate.ts';
import type { Instance, Node } from '../../../config/model.ts';
import type { VouchLook } from '../../base/api/api-data.ts';
import { durationText } from './duration-text.ts';
import { type EvidenceView, silentMs } from './evidence.ts';
import { whyNoFailover } from './no-failover.ts';

/**
 * Returns why the confirmation is refused now, or null. A node with a heartbeat within the last lease is not
 * off.
 */
export function confirmationRefusal(view: EvidenceView, node: Node): string | null {
  const { lease_ms } = view.ha;
  const silent_ms = Math.round(silentMs(view, node.uuid));
  if (silent_ms >= lease_ms) return null;
  return view.heard.get(node.uuid)?.heard_at_ms == null
    ? `the leader was elected only ${durationText(silent_ms)} ago and needs ${durationText(lease_ms)} to tell whether node ${node.name} is unreachable; try again then`
    : `node ${node.name} is not off: its last heartbeat was ${durationText(silent_ms)} ago; it must be unreachable for at least ${durationText(lease_ms)}`;
}

/**
 * Previews which of the node's instances would move, stay or lose their data after a confirmation.
 * @param time The current Unix time in seconds, which shows whether a timed suspension of repairs has ended.
 */
export function vouchLook(state: StateView, node: Node, time: number): VouchLook {
  const cluster = state.get('cluster', 'cluster');
  const here = state
    .find('instances', `owner ${node.uuid}`)
    .filter(({ admin_state }) => admin_state === 'up');
  const confirmed = { ...node, word: { boot: node.boot, by: '', time, text: '' } };
  const askPlanner = whyNoFailover({ state, wall_s: time }, [confirmed]);
  const moves = here.filter((instance) => askPlanner(instance) === null);
  const stays = here.filter((instance) => !moves.includes(instance));
  const names = (of: readonly Instance[]) => of.map(({ name }) => name).sort();
  const given_up = cluster === undefined ? [] : givenUpWith(cluster, state, node.uuid, time);
  return {
    name: node.name,
    boot: node.boot,
    moves: names(moves),
    stays: names(stays),
    given_up: names(given_up),
    offline: node.offline,
  };
}
