/** The types and helpers that the modules for a host's planned shutdown share. */

import type { ReplicaApi } from '../../../consensus/api.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { LeaderClient } from '../leader/leader-client.ts';
import type { LeaseLoop } from '../lease/lease-loop.ts';

/**
 * Counts the shutdowns in progress on this host. There can be several, because a UPS may trigger one during
 * another.
 */
export interface ShutdownActivity {
  running: number;
  /** How many of them are stopping the guests or have done so. No guest starts while this is above 0. */
  stopping: number;
}

export interface ShutdownDeps {
  readonly world: ActionWorld;
  readonly activity: ShutdownActivity;
  readonly leader: LeaderClient;
  readonly replica: Pick<ReplicaApi, 'status' | 'waitApplied'>;
  readonly lease: Pick<LeaseLoop, 'left_ms' | 'renewSoon'>;
  readBarrier(timeout_ms: number, with_live: boolean): Promise<void>;
  liveNodes(): ReadonlyMap<string, LiveNode>;
}

/** Tells the administrator what the shutdown is doing. */
export type Tell = (text: string, level?: 'info' | 'warn') => void;

/** This is long enough for an election. After this time, a shutdown continues without a leader. */
export const leader_timeout_ms = 5_000;
export const poll_ms = 250;

export const reachesLeader = ({ readBarrier }: ShutdownDeps, with_live = false): Promise<boolean> =>
  readBarrier(leader_timeout_ms, with_live).then(
    () => true,
    () => false,
  );
