/** What the parts of a host's shutdown share. */

import type { ReplicaApi } from '../../../consensus/api.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { LeaderClient } from '../leader/leader-client.ts';
import type { LeaseLoop } from '../lease/lease-loop.ts';

/** How many shutdowns are under way on this host. A UPS may begin one during another. */
export interface ShutdownActivity {
  running: number;
  /** Those of them that are stopping the guests, or have done so. No guest starts meanwhile. */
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

/** It is long enough for an election. A shutdown continues without a leader after this time. */
export const leader_timeout_ms = 5_000;
export const poll_ms = 250;

export const reachesLeader = ({ readBarrier }: ShutdownDeps, with_live = false): Promise<boolean> =>
  readBarrier(leader_timeout_ms, with_live).then(
    () => true,
    () => false,
  );
