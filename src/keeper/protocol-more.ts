/**
 * Lines that the protocol needs besides those of keeper-protocol.ts. `sync` is a barrier: the master role must be on
 * the keeper's disk before the address is started, and a withdrawn pause known before a guest is resumed.
 */
import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import type { FromKeeper, ToKeeper } from './keeper-protocol.ts';
import type { Released } from './release.ts';

/** Answered once every earlier line has taken effect, a release of the master address under way included. */
export type SyncRequest = { readonly type: 'sync'; readonly id: number };

/** The keeper let go of the master address by itself: an agent that still leads must start it again. */
export type MasterDropped = {
  readonly type: 'master-dropped';
  readonly params: MasterIpParams;
  /** '' when the stop script succeeded. */
  readonly error: string;
};

/** The watchdog is to reset this host. Answered only when it did not, or must not now. */
export type FenceTestRequest = { readonly type: 'fence-test'; readonly id: number };

/** Who this node is, and where other agents take a release. */
export type PeersLine = { readonly type: 'peers'; readonly node: string; readonly urls: readonly string[] };

/** Disarmed, the keeper lets guests run on without a lease. Answered once it has taken effect. */
export type ArmRequest = { readonly type: 'arm'; readonly id: number; readonly armed: boolean };

/** Freezes a guest that cannot be stopped, since a write of it may wait for its replica. Answered when nothing of it executes. */
export type HoldRequest = {
  readonly type: 'hold';
  readonly id: number;
  readonly name: string;
  /** Its storage keeps its pending writes from the next owner's disks, so threads that wait for them need not be frozen. */
  readonly fenced_io?: boolean;
};

/** Only under a live lease. Answers whether it was held; it runs then as it did. */
export type LetGoRequest = { readonly type: 'let-go'; readonly id: number; readonly name: string };

/** A step's program is to be fenced as a guest is. Only under a live lease; it waits for the answer before it does anything. */
export type AdoptRequest = { readonly type: 'adopt'; readonly id: number; readonly pid: number };

export type KeeperInput =
  | AdoptRequest
  | ArmRequest
  | ToKeeper
  | SyncRequest
  | FenceTestRequest
  | PeersLine
  | HoldRequest
  | LetGoRequest;
/** More than `welcome` said: the keeper has released guests while this agent did not answer. */
export type ReleasedLine = { readonly type: 'released'; readonly released: Released };

export type KeeperOutput = FromKeeper | MasterDropped | ReleasedLine;
