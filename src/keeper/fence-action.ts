/**
 * Pure functions that decide how the keeper, the host's supervisor process, fences processes
 * (docs/internals/fencing.md, "Rules for the node").
 *
 * A protected process, such as an HA-managed guest, may run only under the host's lease, a time-limited
 * permission that the node's agent renews with the cluster. Another host may take over afterwards. The fence
 * time is the lease's deadline plus half of the grace period. From then on, every protected process is frozen
 * if it is proven to be paused and has no device of the host, and killed otherwise. While HA is disarmed,
 * the keeper passes no process to `fenceAction`. Thawing needs a valid lease. The decisions must rely only on
 * what the agent has proved, never on what it intended.
 */

export interface FenceLease {
  /**
   * When the lease expires on the host's boot-time clock: the time at which the last granted renewal was
   * sent, plus the lease's length. It is 0 if this keeper has never had a lease.
   */
  readonly deadline_ms: number;
  /**
   * The grace period after the deadline, within which the keeper must have fenced all protected processes.
   */
  readonly guard_slack_ms: number;
}

export interface FenceProcess {
  readonly name: string;
  readonly protected: boolean;
  /**
   * The process is proven to be paused. Either the agent has reported that the guest is stopped, or the
   * kernel has confirmed the freeze of a guest that is `held`, whose I/O need not be drained.
   */
  readonly paused_proven: boolean;
  readonly frozen: boolean;
  /**
   * The process was frozen at the agent's request or because the agent was missing, and may run as soon as it
   * is thawed. A valid lease is therefore not enough to thaw it: the agent must ask for that.
   */
  readonly held: boolean;
  /** The process has a device of the host, which goes on with its DMA and its traffic during a pause. */
  readonly has_devices?: boolean;
}

export interface FenceActions {
  readonly freeze: readonly string[];
  readonly kill: readonly string[];
  readonly thaw: readonly string[];
  /** The latest time for the next check, or null if none is needed until the lease or a process changes. */
  readonly next_ms: number | null;
}

/** No lease was ever given. */
export const no_lease: FenceLease = { deadline_ms: 0, guard_slack_ms: 0 };

/** Returns the fence time on the boot-time clock: half of the grace period after the lease's deadline. */
export function fenceAtMs(lease: FenceLease): number {
  return lease.deadline_ms === 0 ? 0 : lease.deadline_ms + lease.guard_slack_ms / 2;
}

/** Whether a protected process may be started or thawed now. */
export function leaseIsLive(now_ms: number, lease: FenceLease): boolean {
  return now_ms < lease.deadline_ms;
}

/**
 * Applies the agent's report that a guest is paused, or that it is about to be resumed. If a frozen guest's
 * proof of being paused is withdrawn, a resume command may be waiting in its monitor socket. The guest is
 * then marked as held, so that a valid lease alone does not thaw it.
 * @param may_hold whether the agent is able to thaw held guests. If not, `fenceAction` kills such a guest.
 */
export function afterProof(
  process: Pick<FenceProcess, 'paused_proven' | 'frozen' | 'held'>,
  proven: boolean,
  may_hold: boolean,
): Pick<FenceProcess, 'paused_proven' | 'held'> {
  if (!proven && may_hold && process.frozen && process.paused_proven)
    return { paused_proven: true, held: true };
  return { paused_proven: proven, held: process.held };
}

/**
 * An agent that sends no message for this long, not counting its wait for a CPU, is killed. A healthy one
 * sends a message about every second.
 */
export const agent_timeout_ms = 10_000;
/**
 * The shorter timeout while protected guests exist and fencing is on, if it ends before the fence time. It
 * leaves the next agent time to renew their lease.
 */
export const hung_ms = 4_000;

/**
 * Returns how long the agent may go without a message, given that its last one came at `heard_ms`.
 * @param guards whether protected guests exist and fencing is on
 */
export function agentPatienceMs(heard_ms: number, lease: FenceLease, guards: boolean): number {
  return guards && heard_ms + hung_ms < fenceAtMs(lease) ? hung_ms : agent_timeout_ms;
}

/** Decides which protected processes to freeze, kill or thaw now, by the rules at the top of this file. */
export function fenceAction(
  now_ms: number,
  lease: FenceLease,
  processes: readonly FenceProcess[],
): FenceActions {
  const freeze: string[] = [];
  const kill: string[] = [];
  const thaw: string[] = [];
  const fence_at_ms = fenceAtMs(lease);
  const expired = now_ms >= fence_at_ms;
  const live = leaseIsLive(now_ms, lease);
  let guarded = false;
  for (const p of processes) {
    if (!p.protected) continue;
    if (expired) {
      if (!p.paused_proven || p.has_devices) kill.push(p.name);
      else if (!p.frozen) freeze.push(p.name);
    } else if (p.frozen && !p.paused_proven && !p.held) {
      // The agent withdrew its proof of the pause after the freeze. A resume command may be waiting in the
      // guest's monitor socket, so thawing is not safe.
      kill.push(p.name);
    } else {
      if (p.frozen && live && !p.held) thaw.push(p.name);
      guarded = true;
    }
  }
  return { freeze, kill, thaw, next_ms: guarded ? fence_at_ms : null };
}

/**
 * Applies a lease message from the agent. An earlier deadline is accepted only with `reset`. A deadline that
 * is more than `max_ahead_ms` away must be a mistake, and is ignored.
 */
export function nextLease(
  now_ms: number,
  lease: FenceLease,
  line: { readonly deadline_ms: number; readonly guard_slack_ms: number; readonly reset: boolean },
): FenceLease {
  if (line.deadline_ms > now_ms + max_ahead_ms) return lease;
  if (line.deadline_ms < lease.deadline_ms && !line.reset) return lease;
  return { deadline_ms: line.deadline_ms, guard_slack_ms: line.guard_slack_ms };
}

/**
 * Deadlines that are further away than this are ignored. That applies to the lease, and to the permission to
 * hold the cluster's floating address (the master IP). Otherwise a mistake by the leader, such as a wrong
 * unit of time, would turn off fencing on this host.
 */
export const max_ahead_ms = 600_000;
