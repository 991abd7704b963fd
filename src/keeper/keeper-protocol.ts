/**
 * What agent and keeper say to each other over the pipe between them: one JSON object a line. The keeper is the parent
 * of the agent and of the guests. Deadlines are milliseconds on the host's boot-time clock (it counts suspended time),
 * never durations from receipt, so that a delayed line extends nothing.
 */

import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import type { KeptProcess, ProcessSpec } from '../drivers/process/types.ts';
import type { FenceTest } from './fence-test.ts';
import type { Released } from './release.ts';
import type { WatchdogFacts } from './watchdog-device.ts';

export const keeper_protocol_version = 1;
/**
 * Rises when keepers learn something that an older one, which outlives an upgrade, cannot do. 2: it moves kernel threads out
 * of a guest's cgroup, resets the OOM score of guests, keeps them in its unit, and can use an IPMI watchdog.
 * 3: it holds the guests during a slow reload.
 */
export const keeper_revision = 3;

/** Agent to keeper. Requests carry `id` and are answered by `reply`. */
export type ToKeeper =
  /** `thaws`: this agent also thaws guests that are held after it has first listed them. */
  | { readonly type: 'hello'; readonly v: number; readonly pid: number; readonly thaws?: true }
  /** The host's lease: sent-at + L of the last granted renewal; with the slack K in force. Replaces the former one; never lowered by a smaller value unless `reset`. */
  | {
      readonly type: 'lease';
      readonly deadline_ms: number;
      readonly guard_slack_ms: number;
      readonly reset: boolean;
    }
  /** Master role: deadline 0 = not master. When it passes, or the agent dies, the keeper takes the address down. */
  | { readonly type: 'master'; readonly deadline_ms: number; readonly params: MasterIpParams | null }
  | { readonly type: 'spawn'; readonly id: number; readonly spec: ProcessSpec }
  | { readonly type: 'kill'; readonly id: number; readonly name: string; readonly timeout_ms: number }
  | { readonly type: 'list'; readonly id: number }
  /** The agent proved (QMP) that this guest's CPUs are stopped and its I/O drained, or takes that back. */
  | { readonly type: 'paused'; readonly name: string; readonly proven: boolean }
  /** Alive; the keeper ends and restarts an agent that is silent for `agent_timeout_ms`. */
  | { readonly type: 'beat' };

/** Keeper to agent. */
export type FromKeeper =
  | {
      readonly type: 'welcome';
      readonly v: number;
      /** Absent: 1. */
      readonly revision?: number;
      /** It can fence Xen domains. An older keeper would ignore `ProcessSpec.domain`. */
      readonly domains?: true;
      /** Rises exactly when the kernel's boot id changed; synced before it is told. */
      readonly boot: number;
      readonly boot_id: string;
      readonly processes: readonly KeptProcess[];
      /** false: guests run on without a lease. */
      readonly armed: boolean;
      /** What this host never starts again in this boot. */
      readonly released: Released;
      /** null: none that can be used. */
      readonly watchdog: WatchdogFacts | null;
      /** What became of its last test, if that ended an earlier boot. */
      readonly fence_test: FenceTest | null;
    }
  | {
      readonly type: 'reply';
      readonly id: number;
      readonly ok: boolean;
      readonly value: unknown;
      readonly error: string;
    }
  | {
      readonly type: 'exit';
      readonly name: string;
      readonly tag: string;
      readonly code: number | null;
      readonly signal: string | null;
      readonly log_tail: string;
    }
  /** The keeper froze or killed protected processes because the lease ran out. */
  | { readonly type: 'fenced'; readonly frozen: readonly string[]; readonly killed: readonly string[] }
  | { readonly type: 'thawed'; readonly names: readonly string[] };

/**
 * A barrier. It is answered once every earlier line has taken effect, including a removal of the master IP. The master
 * role must be on the keeper's disk before the address is added, and a withdrawn pause must be known before a guest resumes.
 */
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
