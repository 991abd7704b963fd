/**
 * Which kinds of faults there are, and how often each happens in a run. Each is on or off in a run, at a rate
 * of its own, so that faults do not hide one another (Groce et al., "Swarm Testing", ISSTA 2012).
 */
import { Knobs } from '../../kit/knobs.ts';
import type { Calm } from '../runs/calm.ts';

const kinds = [
  'power',
  'agent-crash',
  'keeper-crash',
  'agent-freeze',
  'keeper-freeze',
  'host-freeze',
  'cut-off',
  'one-way',
  'partition',
  'flap',
  'slow-disk',
  'slow-network',
  'guest-death',
  'transfer',
  'leader-and-host',
  'swizzle',
  'clock-step',
  'disk-full',
  'disk-errors',
  'disk-rot',
  'midway',
] as const;

/**
 * These kinds use separate random generators, so that adding them did not change the other faults of a seed.
 */
const later_kinds = ['store-errors', 'store-full', 'power-midway'] as const;
const latest_kinds = [
  'ambush',
  'shut-down',
  'ailing',
  'stuck-board',
  'odd-clock',
  'user-shutdown',
  'start-midway',
  'old-version',
] as const;

export type FaultKind = (typeof kinds)[number] | (typeof later_kinds)[number] | (typeof latest_kinds)[number];

export interface FaultKnobs {
  /** The mean time in ms between two faults of each kind in the whole cluster. Disabled kinds are omitted. */
  readonly every_ms: ReadonlyMap<FaultKind, number>;
  /** The factor for the time between faults ({@link Calm.faults}), for the kinds that draw their own rate. */
  readonly calm: number;
  /** The probability that a fault targets the leader's host. */
  readonly at_leader: number;
  /**
   * The longest time for which a keeper, the process that kills a host's guests when its lease expires, is
   * frozen. Without a watchdog, fencing assumes that the keeper resumes within twice the time that it needs
   * to kill a guest (2 W in docs/internals/fencing.md).
   */
  readonly most_keeper_freeze_ms: number;
  /** The point in the run, from 0 to 1, at which a majority is lost. Null if that does not happen. */
  readonly disaster: number | null;
}

const later_salt = 0x1a7e;
const latest_salt = 0xa3b5;

/**
 * Chooses the kinds of fault and their rates for one run.
 * @param kill_ms The time that the current lease settings give the keeper to kill a guest.
 */
export function drawFaults(knobs: Knobs, kill_ms: number, seed: number, calm: Calm): FaultKnobs {
  const every_ms = new Map<FaultKind, number>();
  const draw = (from: Knobs, kind: FaultKind) => {
    const mean_ms = from.maybe(0.5, () => calm.faults * from.range(8_000, 100_000), 0);
    if (mean_ms > 0) every_ms.set(kind, mean_ms);
  };
  for (const kind of kinds) draw(knobs, kind);
  const later = new Knobs(seed ^ later_salt);
  for (const kind of later_kinds) draw(later, kind);
  // No faults follow the loss of a majority, so it usually comes late in the run.
  const disaster = later.maybe<number | null>(calm.disaster, () => 1 - later.range(0.05, 0.7) ** 1.5, null);
  const latest = new Knobs(seed ^ latest_salt);
  for (const kind of latest_kinds) draw(latest, kind);
  return {
    every_ms,
    calm: calm.faults,
    at_leader: knobs.range(0, 0.7),
    most_keeper_freeze_ms: 1.9 * kill_ms,
    disaster,
  };
}
