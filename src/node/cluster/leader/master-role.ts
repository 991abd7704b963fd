/**
 * The master's address: held while this member leads, and only then.
 *
 * `start` runs after the term's own entry is applied here (`established`) and the keeper has been given a
 * deadline; the deadline is extended only from quorum rounds, counted from their beginning. On losing either,
 * `stop` runs. A `stop` that fails is followed by removing the address directly (the driver's part) and keeps
 * this host from taking the address again until a `stop` has succeeded; it leads on without it, loudly.
 *
 * The operator's pre hooks may refuse a `start`, or hold it up. A `stop` they can only delay, and not for
 * long.
 */
import type { MasterIpParams } from '../../../drivers/master-ip/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { createMasterAddress, type MasterAddressDeps, same } from './master-address.ts';

export interface MasterRoleDeps extends MasterAddressDeps {
  /** A later deadline for the address that is up. */
  extendMaster(deadline_ms: number, params: MasterIpParams): void;
  /** Whether this member leads, so that a deadline may come without a call of `wake`. */
  leads(): boolean;
  /** null: the cluster has no master IP, or this host has no state yet. */
  params(): MasterIpParams | null;
}

export interface MasterRole {
  /** Something changed: role, parameters. Cheap; acts in the background, one act at a time. */
  wake(): void;
  /** The keeper took the address down by itself. */
  dropped(): void;
  held(): boolean;
  /**
   * Identifies the start after which the address should be on this host now. Null if it should not, or is
   * changing.
   */
  standing(): number | null;
  /**
   * Runs the start script again, because the address of that start is gone. False if that is outdated, and
   * nothing is done.
   */
  restore(standing: number): boolean;
  /** The cause of the last failure is gone. */
  retryNow(): void;
  /** Resolves when the current start or stop has ended. Null if there is none. */
  pending(): Promise<void> | null;
  /** Why the address is not held although this member leads; '' if nothing is wrong. */
  trouble(): string;
  /**
   * Like `trouble`, but also looks whether the address is really there. A new leader is given a moment to
   * take it.
   */
  check(): Promise<string>;
  /** Takes the address down and stays down. */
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

  /** What should be up now. */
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
      // No stop comes first: an operator's script may fail to remove an address that is gone, which would bar
      // this host.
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
      // A stop that failed is the keeper's now: what it is not told to forget, it takes down by itself.
      if (!pendingStop()) await deps.setMaster(0, null);
    },
  };
}
