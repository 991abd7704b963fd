/**
 * Counts for how long the recovery points (backups received from a paired cluster) of removed instances have
 * been kept, so that they can expire. A change of leader loses some of the counted time, which only makes the
 * points last longer.
 */

import type { StateView } from '../../../../config/api.ts';
import type { Command } from '../../../../config/commands.ts';
import { secondsToExpiry } from '../../../../config/sites/standby.ts';

const longest_interval_s = 3_600;

/** Returns a function that gives the Raft command that records the elapsed time, or null if none is due. */
export function countRemovedAges(state: StateView, now_ms: () => number): (time: number) => Command | null {
  let since_ms = now_ms();
  let counted: readonly string[] = [];
  return (time) => {
    const left = new Map(
      state.list('site_replicas').map((one) => [one.instance, secondsToExpiry(state, one) ?? 0]),
    );
    const waiting = [...left.keys()].filter((uuid) => left.get(uuid)! > 0);
    const seconds = Math.floor((now_ms() - since_ms) / 1000);
    const is_due = seconds >= Math.min(longest_interval_s, ...waiting.map((uuid) => left.get(uuid)!));
    if (!is_due && String(waiting) === String(counted)) return null;
    const instances = counted.filter((uuid) => left.get(uuid));
    [since_ms, counted] = [now_ms(), waiting];
    return instances.length > 0 && seconds > 0 ? { type: 'replicas-age', time, instances, seconds } : null;
  };
}
