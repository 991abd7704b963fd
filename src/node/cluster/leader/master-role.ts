/**
 * Keeps the master IP on this host while it is the leader, and only then.
 *
 * The driver's `start` runs after this leader has applied the first entry of its term (`established`) and has
 * given the keeper (the host's supervisor process) a deadline, at which the keeper removes the address. The
 * deadline is extended only when a quorum confirms the leadership, and counts from the beginning of that
 * round. `stop` runs when the leadership or the deadline is lost. If `stop` fails, the driver removes the
 * address directly, and this host does not take it again until a `stop` has succeeded. It stays the leader
 * without the address, and logs errors.
 *
 * The operator's pre hooks may refuse or delay a `start`. They can only delay a `stop`, and only briefly.
 */
import type { MasterIpParams } from '../../../drivers/master-ip/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { createMasterAddress, type MasterAddressDeps, same } from './master-address.ts';

export interface MasterRoleDeps extends MasterAddressDeps {
  /** Gives the keeper a later deadline for the address that is up. */
  extendMaster(deadline_ms: number, params: MasterIpParams): void;
  /** Whether this member is the leader. If so, `deadline` may become non-null without a call of `wake`. */
  leads(): boolean;
  /** Returns null if the cluster has no master IP, or if this host has no state yet. */
  params(): MasterIpParams | null;
}

export interface MasterRole {
  /**
   * Call this when the role or the parameters may have changed. It is cheap, and starts or stops the address
   * in the background, one operation at a time.
   */
  wake(): void;
  /** Records that the keeper has removed the address on its own. */
  dropped(): void;
  held(): boolean;
  /**
   * Returns the number of the start that put the address on this host, for use with `restore`. Null if the
   * address should not be here, or if a start or stop is in progress.
   */
  standing(): number | null;
  /**
   * Runs the start script again because the address has disappeared. Does nothing and returns false if
   * `standing` is no longer the current start.
   */
  restore(standing: number): boolean;
  /** Retries without waiting for the back-off. Call it when the cause of the last failure is gone. */
  retryNow(): void;
  /** Returns a promise for the end of the start or stop in progress, or null if there is none. */
  pending(): Promise<void> | null;
  /**
   * Returns why this member does not hold the address although it is the leader. Empty if nothing is wrong.
   */
  trouble(): string;
  /**
   * Like `trouble`, but also checks that the address is really on the interface. It gives a new leader a few
   * seconds to take the address.
   */
  check(): Promise<string>;
  /** Takes the address down, and never brings it up again. */
  close(): Promise<void>;
}

const extend_every_ms = 400;
const check_tries = 10;
const check_pause_ms = 500;

export function createMasterRole(deps: MasterRoleDeps): MasterRole {
  const { env, driver } = deps;
  let closing = false;
  let busy: Promise<void> | null = null;
  let again = false;
  let cancelTimer: (() => void) | null = null;
  let extended_to_ms = 0;

  /** Returns the address that should be up now, or null. */
  const wanted = (): MasterIpParams | null => (closing || deps.deadline() === null ? null : deps.params());

  const address = createMasterAddress(deps, wanted);
  const { up, pendingStop, mayRetry, trouble } = address;

  async function work(): Promise<void> {
    do {
      again = false;
      if (!mayRetry() && !closing) return;
      const failed_stop = pendingStop();
      if (failed_stop) await address.takeDown(failed_stop);
      if (pendingStop()) return;
      const target = wanted();
      const current = up();
      if (current && !same(current, target)) await address.takeDown(current);
      if (!up() && target && !pendingStop() && mayRetry() && (await address.bringUp(target))) again = true;
    } while (again || (!same(up(), wanted()) && mayRetry()));
  }

  function wake(): void {
    if (!closing && needsTimer()) cancelTimer ??= env.after(extend_every_ms, extend);
    if (busy) {
      again = true;
      address.abortUnwantedStart();
      return;
    }
    if (same(up(), wanted()) && !pendingStop()) return;
    busy = work()
      .catch((error: Error) => env.log('error', 'managing the master IP failed', { error: error.stack }))
      .finally(() => {
        busy = null;
      });
  }

  function needsTimer(): boolean {
    return (
      busy !== null || up() !== null || pendingStop() !== null || (deps.leads() && deps.params() !== null)
    );
  }

  function extend(): void {
    cancelTimer = null;
    const deadline_ms = deps.deadline();
    const current = up();
    if (current && deadline_ms !== null && deadline_ms !== extended_to_ms) {
      extended_to_ms = deadline_ms;
      deps.extendMaster(deadline_ms, current);
    }
    wake();
  }

  async function check(): Promise<string> {
    for (let tries = 1; ; tries += 1) {
      const params = wanted();
      if (params === null) return '';
      // The operator's script may route the address to this host without putting it on an interface.
      if (address.announced() && (params.script !== '' || (await driver.holds(params).catch(() => false))))
        return '';
      if (tries === check_tries)
        return (
          trouble() ||
          (address.announced()
            ? `something removed it from ${params.netdev}`
            : 'its start script or a hook has not finished')
        );
      await sleep(env, check_pause_ms);
    }
  }

  const standing = (): number | null =>
    busy === null && address.announced() && same(up(), wanted()) ? address.starts() : null;

  return {
    wake,
    standing,
    restore(seen) {
      if (standing() !== seen) return false;
      // Do not run the stop script first. An operator's script may fail to remove a missing address, which
      // would keep this host from taking it again.
      address.dropped();
      wake();
      return true;
    },
    retryNow() {
      address.resetBackoff();
      wake();
    },
    dropped() {
      address.dropped();
      wake();
    },
    held: () => up() !== null,
    pending: () => busy,
    trouble,
    check,
    async close() {
      closing = true;
      cancelTimer?.();
      address.abortUnwantedStart();
      while (busy) await busy;
      wake();
      if (busy) await busy;
      // After a failed stop, leave the address registered with the keeper, which then removes it itself.
      if (!pendingStop()) await deps.setMaster(0, null);
    },
  };
}
