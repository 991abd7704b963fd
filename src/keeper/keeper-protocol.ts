/**
 * The messages on the pipe between the node's agent and the keeper, one JSON object per line. The keeper is
 * the parent of the agent and of the guests. When the host's lease expires, it fences (freezes or kills) the
 * protected (HA-managed) guests, unless fencing is turned off. The master IP is the cluster's floating
 * address, which only the leader may hold.
 *
 * To hold a guest is to freeze it until the agent asks to thaw it. An ownership epoch is a counter that rises
 * when an instance changes owner. A release is the keeper's promise that a guest is gone and will not start
 * here again under the same epoch, so that it can fail over at once.
 *
 * Deadlines are milliseconds on the host's boot-time clock, which includes suspended time. They are never
 * durations from receipt, so a delayed message extends nothing.
 */

import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import type { KeptProcess, ProcessSpec } from '../drivers/process/types.ts';
import type { ErrorInfo } from '../errors/error-info.ts';
import type { FenceTest } from './fence-test.ts';
import type { Released } from './release.ts';
import type { WatchdogFacts } from './watchdog-device.ts';

export const keeper_protocol_version = 1;
/**
 * The keeper keeps running across an upgrade, so it may be older than the agent. This number tells the agent
 * what it can do:
 *
 * - 2: It moves kernel threads out of a guest's cgroup, resets the OOM score of guests, keeps them in its
 *   systemd unit, and can use an IPMI watchdog.
 * - 3: It holds the guests during a slow restart of the agent.
 * - 4: It holds them whenever the agent is missing.
 * - 5: It does not wait for the log directory or for the records of Xen domains, and supports devices that
 *   are passed through.
 */
export const keeper_revision = 5;

/** Agent to keeper. Requests carry `id` and are answered by `reply`. */
export type ToKeeper =
  /** With `thaws`, the agent declares that it also thaws guests that the keeper holds after this greeting. */
  | { readonly type: 'hello'; readonly v: number; readonly pid: number; readonly thaws?: true }
  /**
   * Sets the lease's deadline and the grace period for fencing after it. The deadline is the time at which
   * the last granted renewal was sent, plus the lease's length. An earlier deadline than before is accepted
   * only with `reset`.
   */
  | {
      readonly type: 'lease';
      readonly deadline_ms: number;
      readonly guard_slack_ms: number;
      readonly reset: boolean;
    }
  /**
   * The keeper removes the master IP when this deadline passes or the agent dies. A deadline of 0 means that
   * this node does not lead and no longer has the address, so the keeper only forgets it.
   */
  | { readonly type: 'master'; readonly deadline_ms: number; readonly params: MasterIpParams | null }
  | { readonly type: 'spawn'; readonly id: number; readonly spec: ProcessSpec }
  | { readonly type: 'kill'; readonly id: number; readonly name: string; readonly timeout_ms: number }
  | { readonly type: 'list'; readonly id: number }
  /**
   * Gives or withdraws the agent's proof that the guest is stopped: the hypervisor has paused it and drained
   * its I/O, or it is the source of a post-copy migration.
   */
  | { readonly type: 'paused'; readonly name: string; readonly proven: boolean }
  /** A heartbeat. The keeper kills and restarts an agent that sends no message for too long. */
  | { readonly type: 'beat' };

/** Keeper to agent. */
export type FromKeeper =
  | {
      readonly type: 'welcome';
      readonly v: number;
      /** The keeper's {@link keeper_revision}. Keepers of revision 1 omit it. */
      readonly revision?: number;
      /** The keeper can fence Xen domains. An older keeper would ignore `ProcessSpec.domain`. */
      readonly domains?: true;
      /** The keeper kills guests with devices. An older keeper would ignore `ProcessSpec.devices`. */
      readonly devices?: true;
      /**
       * The host's boot counter. It rises when the kernel's boot id changes or with `raise-boot`, and is on
       * disk before it is sent.
       */
      readonly boot: number;
      readonly boot_id: string;
      readonly processes: readonly KeptProcess[];
      /** Whether fencing is on. If it is off, guests keep running without a lease. */
      readonly armed: boolean;
      /** The epochs that this host has released in this boot. */
      readonly released: Released;
      /** The host's watchdog, or null if it has no usable one. */
      readonly watchdog: WatchdogFacts | null;
      /** The result of the last watchdog test, if that test reset the host in time. */
      readonly fence_test: FenceTest | null;
    }
  | {
      readonly type: 'reply';
      readonly id: number;
      readonly ok: boolean;
      readonly value: unknown;
      readonly error: string;
      /** The machine-readable details of the error. Keepers of Skein 0.2.0 and earlier do not send them. */
      readonly info?: ErrorInfo;
    }
  | {
      readonly type: 'exit';
      readonly name: string;
      readonly tag: string;
      readonly code: number | null;
      readonly signal: string | null;
      readonly log_tail: string;
      /** See `ProcessExit`. Older keepers leave it out. */
      readonly killed?: 'keeper' | number;
    }
  /**
   * The keeper froze or killed protected processes because the lease ran out, or killed a frozen one whose
   * proof of a pause was withdrawn.
   */
  | { readonly type: 'fenced'; readonly frozen: readonly string[]; readonly killed: readonly string[] }
  | { readonly type: 'thawed'; readonly names: readonly string[] };

/**
 * A barrier. It is answered once the keeper has read all earlier lines, saved the master IP's record, and
 * finished any removal of that address. The record must be on disk before the address is added. It does not
 * wait for other requests, such as `spawn` or `kill`.
 */
export type SyncRequest = { readonly type: 'sync'; readonly id: number };

/** The keeper has removed the master IP on its own. An agent that still leads must add it again. */
export type MasterDropped = {
  readonly type: 'master-dropped';
  readonly params: MasterIpParams;
  /** The error of the script that removes the address, or '' if it succeeded. */
  readonly error: string;
};

/** Tests the watchdog by letting it reset this host. A reply comes only if the test fails or is refused. */
export type FenceTestRequest = { readonly type: 'fence-test'; readonly id: number };

/** Gives this node's UUID, and the URLs of other agents to which the keeper can send a release. */
export type PeersLine = { readonly type: 'peers'; readonly node: string; readonly urls: readonly string[] };

/** Turns fencing on or off. The reply comes once the change has taken effect. */
export type ArmRequest = { readonly type: 'arm'; readonly id: number; readonly armed: boolean };

/**
 * Freezes a guest until `let-go`, for example while the agent starts, or because pausing would wait for a
 * write to an unreachable replica. The reply comes when none of the guest's processes is executing.
 */
export type HoldRequest = {
  readonly type: 'hold';
  readonly id: number;
  readonly name: string;
  /**
   * The guest's storage prevents its pending writes from reaching the next owner's disks, so threads that
   * wait for them need not be frozen.
   */
  readonly fenced_io?: boolean;
};

/** Thaws a held guest, which needs a valid lease. The reply says whether the guest was held. */
export type LetGoRequest = { readonly type: 'let-go'; readonly id: number; readonly name: string };

/**
 * Asks the keeper to fence a program that the agent has started for a job, as it would a guest. That needs a
 * valid lease. The program does nothing until the reply has come.
 */
export type AdoptRequest = { readonly type: 'adopt'; readonly id: number; readonly pid: number };

/**
 * Raises the boot counter above `above` and above its present value. That is needed when the data directory
 * has gone back in time, as after a restore. It is refused while there are guests, because a higher number
 * proves to the cluster that they are gone. The reply comes when the number is on disk. The agent must then
 * restart.
 */
export type RaiseBootRequest = { readonly type: 'raise-boot'; readonly id: number; readonly above: number };

export type KeeperInput =
  | RaiseBootRequest
  | AdoptRequest
  | ArmRequest
  | ToKeeper
  | SyncRequest
  | FenceTestRequest
  | PeersLine
  | HoldRequest
  | LetGoRequest;
/** Updates `released` of `welcome`, after the keeper has released guests while the agent was unresponsive. */
export type ReleasedLine = { readonly type: 'released'; readonly released: Released };

export type KeeperOutput = FromKeeper | MasterDropped | ReleasedLine;
