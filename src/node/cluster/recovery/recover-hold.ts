/**
 * A pure function that decides whether the leader must withhold leases after a cluster recovery.
 *
 * Nodes that have not been seen since the recovery may still be up, have their own leader, and have taken
 * over the guests of hosts that were down. They stop taking part when they learn of the recovery, and their
 * HA-managed guests then stop within the failover timeout (docs/internals/fencing.md). A leader whose agent
 * has just started therefore grants no lease for one failover timeout, as long as any such node has not been
 * confirmed to be off.
 */
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import type { HaParams, Meta } from '../../../config/model.ts';

/** @param up_ms The time since the leader began to accept connections from other agents. */
export function holdsLeases(recovery: Meta['recovery'], ha: HaParams, up_ms: number): boolean {
  return recovery?.unseen.some(({ word }) => !word) === true && up_ms < horizonMs(ha, ha);
}
